"""The Dockerfile's targets match the Debian builder's images, and an installed NovaCron publishes them."""

import json
import os
import shlex
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from charts_py.contract.processes.commands import HEALTH_SCRIPT, HEALTH_VARIABLE, USER_ID
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.version import COMMIT_FILE, VERSION
from images.architecture import ARCHITECTURES, native
from images.build import CHECKOUT, ETCD_PROGRAMS, ROLES, Commit, image_config
from tests.harness.processes import Supervisor
from tests.packaging import wheels
from tests.publishing.registry import PASSWORD, USER, Registry
from tests.repository import program_output
from tests.worker import port
from tools.fetch_test_packages import DOCKERFILE_INPUTS

REVISION = "5e" * 20
BY_NAME = {role.image: role for role in ROLES}


def instructions(target):
    """Return the keyword and arguments of each instruction of a stage, after those of its parents."""
    stages = {}
    for line in (CHECKOUT / "Dockerfile").read_text().replace("\\\n", " ").splitlines():
        keyword, _, arguments = line.partition(" ")
        if keyword == "FROM":
            parent, _, name = arguments.split()[-3:]
            stage = stages[name] = [*stages.get(parent, [("FROM", parent)])]
        elif stages and keyword.isupper():
            stage.append((keyword, arguments))
    return stages[target]


def expected(role):
    """Return the user, entry point and environment of the builder's image. PATH depends on the base."""
    image = image_config(role, ARCHITECTURES["amd64"], VERSION, Commit(revision=REVISION, created=""))
    environment = {f"{name}={value}" for name, value in image.environment.items() if name != "PATH"}
    return f"{image.user}:{image.user}", list(image.entrypoint), environment


def without_path(variables):
    return {each for each in variables if not each.startswith("PATH=")}


@pytest.mark.parametrize("target", BY_NAME)
def test_target_has_the_user_entry_point_and_health_check_of_the_image_builder(target):
    stage = instructions(target)
    last = dict(stage)
    variables = [each for keyword, arguments in stage if keyword == "ENV" for each in shlex.split(arguments)]
    assert (last["USER"], json.loads(last["ENTRYPOINT"]), without_path(variables)) == expected(
        BY_NAME[target]
    )
    assert (last["FROM"], last["WORKDIR"]) == ("${BASE}", "/")
    copied = [each for keyword, arguments in stage if keyword == "COPY" for each in arguments.split()]
    assert HEALTH_SCRIPT in copied
    assert all(f"/out/{name}" in copied for name in ETCD_PROGRAMS) == BY_NAME[target].etcd


def podman_environment(directory):
    """Give Podman its own storage, and let it build offline from the prefetched wheels and Go's caches."""
    go = (Path(sys.executable).with_name("go"), "env")
    (directory / "pip.conf").write_text("[global]\nno-index = true\nfind-links = /wheels\n")
    (directory / "env").write_text("GOPROXY=off\n")
    volumes = [
        f"{directory / 'pip.conf'}:/etc/pip.conf:ro",
        f"{directory / 'env'}:/root/.config/go/env:ro",
        f"{DOCKERFILE_INPUTS / 'wheels'}:/wheels:ro",
        f"{program_output(*go, 'GOMODCACHE').strip()}:/root/go/pkg/mod",
        f"{program_output(*go, 'GOCACHE').strip()}:/root/.cache/go-build",
    ]
    (directory / "containers.conf").write_text(
        f"[containers]\nvolumes = {json.dumps(volumes)}\n"
        f'[engine]\ntmp_dir = "{directory}/tmp"\nevents_logger = "none"\n'
    )

    # Overlays cannot be nested, as they would be when the tests run in a container.
    is_nested = "overlay" in program_output("stat", "--file-system", "--format=%T", directory)
    (directory / "storage.conf").write_text(
        f'[storage]\ndriver = "{"vfs" if is_nested else "overlay"}"\n'
        f'graphroot = "{directory}/storage"\nrunroot = "{directory}/run"\n'
        '[storage.options.overlay]\nskip_mount_home = "true"\n'
    )
    return {
        "BUILDAH_ISOLATION": "chroot",
        "CONTAINERS_CONF": str(directory / "containers.conf"),
        "CONTAINERS_STORAGE_CONF": str(directory / "storage.conf"),
        "REGISTRY_AUTH_FILE": str(directory / "auth.json"),
    }


@dataclass(frozen=True, kw_only=True)
class Workstation:
    """A fleet repository and an installed wheel, with Podman but without apt-get and skopeo on the PATH."""

    root: Path
    installed: wheels.InstalledWheel
    path: Path
    registry: str

    def novacron(self, *arguments, status=0):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("PATH", str(self.path))
            process = self.installed.command("novacron", *arguments, cwd=self.root)
        output, _ = process.communicate(timeout=1800)
        assert process.returncode == status, output
        return output

    def images(self, *options, status=0):
        return self.novacron("images", f"--base={self.registry}/base", *options, status=status)

    def pins(self):
        return yaml.safe_load((self.root / "fleet/staging.yaml").read_text())["images"]


@pytest.fixture(scope="module")
def workstation():
    """A workstation that has published the images to a registry with a password."""
    if os.geteuid() != 0 or not (DOCKERFILE_INPUTS / "base.tar").exists():
        pytest.skip("needs root, and the base image from: python -m tools.fetch_test_packages")

    with Supervisor() as supervisor, pytest.MonkeyPatch.context() as patch:
        directory, registry = supervisor.directory, Registry.start(supervisor)
        patch.setenv("SSL_CERT_FILE", str(registry.ca_bundle))
        for name, value in podman_environment(directory).items():
            patch.setenv(name, value)
        program_output("podman", "login", f"--username={USER}", f"--password={PASSWORD}", registry.host)

        # The Dockerfile must override the user and the command of a base image.
        changes = ("--change=USER 1000", "--change=CMD bash", "--change=ENV PATH=/usr/bin:/bin")
        program_output("podman", "import", *changes, DOCKERFILE_INPUTS / "base.tar", f"{registry.host}/base")
        program_output("podman", "push", f"{registry.host}/base")

        wheel = wheels.build(wheels.FULL_PROJECT, directory / "wheel")
        workstation = Workstation(
            root=directory / "fleet",
            installed=wheels.InstalledWheel.from_wheel(wheel, directory / "site"),
            path=directory / "bin",
            registry=registry.host,
        )
        workstation.root.mkdir()
        workstation.path.mkdir()
        for program in ("git", "podman"):
            (workstation.path / program).symlink_to(shutil.which(program))

        workstation.novacron("init", "--environment=staging")
        workstation.images(f"--publish={registry.host}/team")
        yield workstation
        program_output("buildah", "rm", "--all")


def builds_images(test):
    return pytest.mark.long(seconds=60)(pytest.mark.needs("podman", "buildah", "mmdebstrap", "skopeo")(test))


def pinned_image(workstation, target):
    pins = workstation.pins()
    return f"{pins['registry']}/novacron/{target}@{pins[IMAGES[target]]['digest']}"


@builds_images
def test_registry_serves_every_pinned_digest(workstation):
    for target, role in BY_NAME.items():
        reference = f"docker://{pinned_image(workstation, target)}"
        image = json.loads(program_output("skopeo", "inspect", "--config", reference))
        config = image["config"]
        assert image["architecture"] == workstation.pins()["architecture"] == native().name
        assert (config["User"], config["Entrypoint"], without_path(config["Env"])) == expected(role)
        assert not config.get("Cmd")


@builds_images
def test_build_without_publishing_writes_archives(workstation):
    workstation.images()
    for target in BY_NAME:
        archive = workstation.root / f".novacron/images/{target}.tar"
        assert f"docker.io/novacron/{target}:{VERSION}" in program_output(
            "podman", "load", "--input", archive
        )


@builds_images
def test_base_image_of_another_architecture_is_rejected(workstation):
    (other,) = ARCHITECTURES.keys() - {native().name}
    before = workstation.pins()
    output = workstation.images(f"--publish={workstation.registry}/other", f"--arch={other}", status=2)
    assert f"The base image is not available for {other}." in output
    assert workstation.pins() == before


def loopback_options(target, http):
    if target == "api":
        return [
            *(f"--listen=127.0.0.1:{http}", f"--metrics=127.0.0.1:{port()}"),
            *(f"--consensus=127.0.0.1:{port()}", "--store=none", "--agents=none"),
        ]
    return [
        *("--insecure", "--name=lab-0", "--data=/tmp/lab/0", "--founding-grant=/tmp/lab/grant"),
        f"--peers=lab-{{i}}=127.0.0.{{i+1}}:{port()}:{port()}:{http}:{port()}",
    ]


@builds_images
@pytest.mark.parametrize("target", ["api", "consensus"])
def test_published_image_starts_and_becomes_healthy(workstation, target):
    http = port()
    container = program_output("buildah", "from", "--pull-always", pinned_image(workstation, target)).strip()
    config = json.loads(program_output("buildah", "inspect", container))["OCIv1"]["config"]
    url = f"--env={HEALTH_VARIABLE}=http://127.0.0.1:{http}/ready"
    in_container = ["buildah", "run", "--isolation=chroot", url, container, "--"]

    def run(*command):
        return subprocess.run(
            [*in_container, *command], capture_output=True, text=True, timeout=60, check=False
        )

    assert run("id", "-u").stdout == f"{USER_ID}\n"
    revision = (workstation.installed.directory / COMMIT_FILE).read_text().split()[0]
    version = run("dwcp", "--version")
    assert (version.stdout, f"commit {revision}" in version.stderr) == (
        f"dwcp {VERSION}\n",
        True,
    )
    assert "nothing listens" in run(HEALTH_SCRIPT).stderr

    # The shell stops the server when its input closes, because buildah does not forward signals.
    script = '"$@" & server=$!; read -r _; kill $server; wait $server'
    server = [*config["Entrypoint"], target, *loopback_options(target, http)]
    with subprocess.Popen(
        [*in_container, "bash", "-c", script, "bash", *server], stdin=subprocess.PIPE
    ) as process:
        deadline = time.monotonic() + 120
        while (health := run(HEALTH_SCRIPT)).returncode != 0:
            assert time.monotonic() < deadline, health.stderr
    assert process.returncode == 0
