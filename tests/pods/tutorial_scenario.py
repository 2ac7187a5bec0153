"""The first week, word for word, in one region: the page's commands end in pods, and take them away."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract import names
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.version import VERSION
from images.build import STATE
from tests.doc_examples import with_novacron
from tests.e2e.apply import apply_definitions
from tests.e2e.argo import start_argo
from tests.e2e.crds import Definitions
from tests.e2e.kubectl import Object
from tests.harness.report import Report
from tests.harness.toolchain import BINARIES
from tests.harness.wait import answers, until
from tests.pods import images
from tests.pods.local_cluster import Site, volume
from tests.pods.node import PAUSE
from tests.pods.release_scenario import REGION_URL, TOKEN_SECONDS
from tests.repository import git, write_program
from tests.tutorial import FLEET_FILE, VERSIONS, Block, Follower, blocks

REGION: Final = "eu-west-1"
NO_ADD_ONS: Final = ("provider", "security", "addOns")
"""Settings of the page that ask for more than this cluster has."""
MONITORING: Final = "monitoring.coreos.com"
"""The kinds of the Prometheus Operator, which the page's add-ons would bring."""
LEFT_OUT: Final = {
    "8. Enable backups and test a restore": "it takes a bucket",
    "9. Add a second region": "it takes a second cluster",
    "10. Replicate a VM": "it takes a host with machines",
}
"""By its heading, why a step is not followed here."""
SECONDS: Final = 600


@dataclass(kw_only=True)
class Week:
    site: Site
    ann: Follower
    pushed: Path
    """What skopeo was told, a line for each image."""
    token: str = ""

    def follow(self, steps: Sequence[Block]) -> None:
        for block in steps:
            if block.language == "yaml":
                self.ann.write(block, without=NO_ADD_ONS)
            elif "novacron images" in block.text:
                self._images(block)
            elif "api token" in block.text:
                (self.token,) = re.findall(rf"{names.PRODUCT}\.ann\.\S+", self.ann.type(block))
            elif "read -rs TOKEN" in block.text:
                taken = partial(answers, REGION_URL, token=self.token)
                until("the new token is taken", taken, seconds=TOKEN_SECONDS)
                self.ann.type(block, answer=f"{self.token}\n")
            elif block.needs in ("", "a cluster"):
                self.ann.type(block)
            if "git revert" in block.text:
                self._until_version(VERSIONS[0])
            elif "kubectl delete" in block.text:
                until("no pod is left", lambda: not self._pods(), seconds=SECONDS)

    def _until_version(self, version: str) -> None:
        def others() -> list[str]:
            images = {each["image"] for pod in self._pods() for each in pod["spec"]["containers"]}
            return [each for each in images if f":{version}@" not in each] if images else ["there are none"]

        until(f"pods of {version}", lambda: not others(), seconds=SECONDS, seen=lambda: ", ".join(others()))

    def _images(self, block: Block) -> None:
        """The first time they are built. The next version is the same images by another name."""
        built = self.ann.folder / ".novacron/images"
        if self.token:
            digests = dict(re.findall(r"--digest=(\S+)=(\S+)", (built / "release.txt").read_text()))
            self.ann.release(VERSIONS[1], digests.__getitem__)
        else:
            self._lend()
            self.ann.type(block)
            self._load()

    def _lend(self) -> None:
        """Debian's packages, and the finished layers, of this checkout's last build."""
        folder = self.ann.folder / ".novacron/images"
        folder.mkdir(exist_ok=True)
        for name in ("debian", "layers"):
            if not (folder / name).exists():
                (folder / name).symlink_to(STATE / name)

    def _load(self) -> None:
        """What was pushed, into the nodes, as if they had pulled it."""
        pushed = [line.split()[-2:] for line in self.pushed.read_text().splitlines()]
        archives = [Path(archive.partition(":")[2]) for archive, _ in pushed]
        with images.loading(self.site.nodes, archives):
            text = (self.ann.folder / FLEET_FILE).read_text()
        pins = yaml.safe_load(text)["images"]
        for archive, (_, name) in zip(archives, pushed, strict=True):
            built = f"docker.io/{names.PRODUCT}/{archive.stem}:{VERSION}"
            digest = pins[IMAGES[archive.stem]]["digest"]
            there = f"{name.removeprefix('docker://').rpartition(':')[0]}@{digest}"
            for node in self.site.nodes:
                node.ctr("images", "tag", "--force", built, there)

    def _pods(self) -> list[Object]:
        return self.site.kubectl.items("pods", "-A", "-l", f"app.kubernetes.io/part-of={names.PRODUCT}")


def run_week(site: Site, definitions: Definitions, report: Report) -> None:
    report.played["registry.example.com"] = "what skopeo is told to push goes into the nodes"
    report.played["Argo CD's add-ons"] = "none: this part of the page is left out"
    week = report.make(
        "somebody has a cluster, Argo CD and an empty repository", lambda: _begin(site, definitions)
    )
    if week is None:
        return
    before: str | None = None
    for heading, steps in groupby(blocks(), key=lambda block: block.step):
        name = f"first week: {heading}"
        if heading in LEFT_OUT:
            report.leave_out({name: LEFT_OUT[heading]})
        else:
            report.step(name, partial(week.follow, [*steps]), needs=before)
            before = name


def _begin(site: Site, definitions: Definitions) -> Week:
    folder = site.supervisor.folder / "week"
    for each in ("work", "bin", "images"):
        (folder / each).mkdir(parents=True)
    site.kubectl.apply([volume(site.supervisor.folder / "large", each, "20Gi") for each in range(3)])
    site.kubectl.apply([_name_server()])
    apply_definitions(site.kubectl, definitions.of_groups({MONITORING}))
    argo = start_argo(site.supervisor, site.kubectl, definitions.of_groups({"argoproj.io"}))
    origin = folder / "origin.git"
    git(folder, "init", "--quiet", "--bare", "--initial-branch=main", origin)
    pushed = folder / "pushed"
    pushed.touch()
    write_program(folder / "bin/skopeo", f'echo "$@" >>{pushed}')
    kubeconfig = folder / "kubeconfig"
    kubeconfig.write_text(site.kubectl("config", "view", "--raw", "--flatten"))
    site.kubectl("config", "rename-context", "region", REGION, f"--kubeconfig={kubeconfig}")
    path = (str(folder / "bin"), str(BINARIES), with_novacron()["PATH"])
    environment = {
        "KUBECONFIG": str(kubeconfig),
        "ARGOCD_OPTS": f"--plaintext --server {argo.server}",
        "PATH": os.pathsep.join(path),
        # No packet leaves the machine, and all packages are here.
        "UV_OFFLINE": "1",
    }
    ann = Follower(folder=folder / "work", origin=origin.as_uri(), environment=environment)
    return Week(site=site, ann=ann, pushed=pushed)


def _name_server() -> Object:
    """Where clusters have theirs: that of the site is no pod."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "coredns", "namespace": names.DNS_NAMESPACE, "labels": {"k8s-app": "kube-dns"}},
        "spec": {"containers": [{"name": "pause", "image": PAUSE}]},
    }
