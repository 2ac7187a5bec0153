"""A version is built for both kinds of processors, published, signed, and proposed for deployment."""

import json
import os
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract.version import VERSION
from charts_py.fleet.release import IMAGES
from images.architecture import own as architecture_of_this_machine
from images.build import ROLES, STATE
from tests.e2e.kubectl import run
from tests.harness.processes import Supervisor
from tests.harness.report import CheckError, Report
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.publishing.registry import PASSWORD, USER, Registry
from tests.publishing.workflow import Job
from tests.repository import GIT, git, write_program

OWNER: Final = "Acme"
ARCHITECTURES: Final = ("amd64", "arm64")
BUILD_SECONDS: Final = 3600
BRANCH: Final = f"deploy-v{VERSION}"


@dataclass(frozen=True, kw_only=True)
class Place:
    """What a runner of GitHub has: a checkout, the artifacts of the jobs before, and credentials."""

    folder: Path
    registry: Registry
    environment: Mapping[str, str]

    @property
    def checkout(self) -> Path:
        return self.folder / "checkout"

    @property
    def origin(self) -> Path:
        return self.folder / "origin.git"


def run_publishing(supervisor: Supervisor, report: Report) -> None:
    folder = supervisor.folder / "runner"
    folder.mkdir()
    registry = Registry.start(supervisor)
    place = Place(folder=folder, registry=registry, environment=_environment(folder, registry))
    built = "the images are built for both kinds of processors"
    if not report.step(built, lambda: _check_out(place)):
        return
    report.played["GitHub"] = "its runner: the steps' own scripts, in bash; `gh` only notes what it is told"
    report.played["GitHub's registry"] = "a registry on this machine"
    report.played["Signatures"] = "by a key, without the public log"
    job = Job(
        file=CHECKOUT / ".github" / "workflows" / "release.yaml",
        name="publish",
        folder=place.checkout,
        values={"github.token": PASSWORD, "runner.temp": str(folder / "temp")},
        environment=place.environment,
    )
    passed = True
    for step in job.steps():
        passed = passed and report.step(f"release.yaml: {step.name}", partial(job.run, step))
    if passed:
        report.step("each image is there for both, signed, with a list of its parts", partial(_look, place))
        report.step("the pull request has what runs then, and nothing else", partial(_read_request, place))


def _environment(folder: Path, registry: Registry) -> dict[str, str]:
    programs, keys, temporary = folder / "bin", folder / "keys", folder / "temp"
    for each in (keys, temporary):
        each.mkdir()
    write_program(programs / "gh", 'printf "%s\\n" "$*" >"$GH_TOLD"')
    run([BINARIES / "cosign", "generate-key-pair"], environment={"COSIGN_PASSWORD": ""}, cwd=keys)
    # Without any service, it names no log.
    run([BINARIES / "cosign", "signing-config", "create", "--out", keys / "signing.json"])
    return {
        **GIT,
        "SSL_CERT_FILE": str(registry.authorities),
        "PATH": os.pathsep.join((str(programs), str(BINARIES), os.environ["PATH"])),
        "COSIGN_PASSWORD": "",
        "GH_TOLD": str(folder / "gh"),
        "GITHUB_ACTOR": USER,
        "GITHUB_REPOSITORY_OWNER": OWNER,
        "GITHUB_REF_NAME": f"v{VERSION}",
        "REGISTRY_HOST": registry.host,
        "SIGNING": f"--yes --key {keys}/cosign.key --signing-config {keys}/signing.json",
    }


def _check_out(place: Place) -> None:
    """A clone of what is committed, with the artifacts of the job `build`."""
    own = architecture_of_this_machine()
    # This machine's last: its images stay where other runs look for them.
    for architecture in sorted(ARCHITECTURES, key=lambda each: own is not None and each == own.name):
        run(["make", "images", f"ARCH={architecture}"], cwd=CHECKOUT, seconds=BUILD_SECONDS)
        built = place.folder / "built" / f"images-{architecture}"
        built.mkdir(parents=True)
        for file in STATE.iterdir():
            if file.suffix in (".tar", ".json", ".txt"):
                shutil.copyfile(file, built / file.name)
    git(place.folder, "clone", "--quiet", "--bare", CHECKOUT, place.origin)
    git(place.origin, "branch", "--force", "main", "HEAD")
    git(place.folder, "clone", "--quiet", place.origin, place.checkout)
    state = place.checkout / ".novacron"
    state.mkdir()
    shutil.move(place.folder / "built", state / "built")


def _look(place: Place) -> None:
    for role in ROLES:
        name = f"{place.registry.host}/{OWNER.lower()}/novacron/{role.image}"
        raw = _ask(place, "skopeo", "inspect", "--raw", f"docker://{name}:{VERSION}")
        entries = json.loads(raw)["manifests"]
        found = sorted(each["platform"]["architecture"] for each in entries)
        if found != sorted(ARCHITECTURES):
            raise CheckError(f"{name} is there for {found}")
        key = ("--key", str(place.folder / "keys" / "cosign.pub"), "--insecure-ignore-tlog")
        _ask(place, "cosign", "verify", *key, f"{name}@{_digest(place, role.image)}")
        for each in entries:
            proof = (*key, "--type", "spdxjson")
            _ask(place, "cosign", "verify-attestation", *proof, f"{name}@{each['digest']}")


def _digest(place: Place, image: str) -> str:
    fleet = yaml.safe_load(git(place.origin, "show", f"{BRANCH}:fleet/production.yaml"))
    return str(fleet["images"][IMAGES[image]]["digest"])


def _read_request(place: Place) -> None:
    told = Path(place.environment["GH_TOLD"]).read_text()
    if told != "pr create --fill --base main\n":
        raise CheckError(f"gh was told: {told}")
    changed = git(place.origin, "diff", "--name-only", "main", BRANCH).splitlines()
    others = [path for path in changed if path.partition("/")[0] not in ("fleet", "generated", "argocd")]
    if others or not changed:
        raise CheckError(f"it changes {others or 'nothing'}")


def _ask(place: Place, *command: str) -> str:
    """What a program says to somebody who has logged in."""
    login = {
        "REGISTRY_AUTH_FILE": f"{place.folder}/temp/config.json",
        "DOCKER_CONFIG": f"{place.folder}/temp",
    }
    return run(command, environment={**place.environment, **login})
