"""Follow the deployment tutorial verbatim in one region, from an empty cluster to running pods and back."""

from __future__ import annotations

import json
import os
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from charts_py.contract import names
from charts_py.contract.processes.commands import TLS_MOUNT
from charts_py.contract.settings.images import IMAGES
from charts_py.contract.version import VERSION
from images.build import STATE_DIR
from tests.docs.doc_examples import activated_environment, examples
from tests.docs.tutorial import FIRST_PAGE, FLEET_FILE, SECOND_PAGE, Block, TutorialUser, blocks
from tests.harness.apply import apply_crds
from tests.harness.argo import start_argo
from tests.harness.crds import CrdSet
from tests.harness.kubectl import Object
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import BINARIES, find_toolchain
from tests.harness.wait import wait_until
from tests.platform import add_ons
from tests.platform.images import write_cert_manager
from tests.pods import images
from tests.pods.local_cluster import Cluster, host_path_volume
from tests.pods.node import PAUSE
from tests.repository import git, write_program

REGION: Final = "eu-west-1"
CERT_MANAGER_GROUP: Final = "cert-manager.io"
TIMEOUT_SECONDS: Final = 600


@dataclass(kw_only=True)
class TutorialRun:
    """Runs the tutorial's code blocks as a user would."""

    cluster: Cluster
    user: TutorialUser
    push_log: Path
    """A file with the arguments of each skopeo call, one line per image."""

    def follow(self, block: Block) -> None:
        publishes = "novacron images" in block.text
        if publishes:
            self._link_build_cache()
        self.user.type(block)
        if publishes:
            self._import_pushed_images()

    def probe(self) -> None:
        results = json.loads(self.user.run("novacron doctor --cluster --probe --json 2>/dev/null"))
        probes = [each for each in results if "network policies" in each["name"]]
        check_equal(f"results of {probes}", [True, True], [each["ok"] for each in probes])

    def switch_to_common_ca(self) -> None:
        """Follow the step of the second page that affects the running workloads the most."""
        before = self._volume_ids()
        _, push, wait, *later = blocks(SECOND_PAGE)
        self.user.write(next(block for block in later if "cert-manager" in block.text))
        self.user.type(push)
        script = "".join(examples("docs/guides/certificates.md", "ca.key"))
        self.user.run(f"(cd ../keys\n{script})")
        self.user.type(wait)

        ca = (self.user.directory.parent / "keys/ca.crt").read_text()
        for workload in (f"deployment/{names.API}", f"statefulset/{names.CONSENSUS}"):
            wait_until(
                f"{workload} has the CA",
                partial(self._has_ca, workload, ca),
                seconds=TIMEOUT_SECONDS,
                interval=3,
            )
        call = blocks(FIRST_PAGE)[-1]
        request = partial(self.user.run, call.text[call.text.index(f"kubectl --context {REGION} exec") :])
        wait_until(
            "the API reports no problems",
            lambda: call.matches_output(request()),
            seconds=TIMEOUT_SECONDS,
            details=request,
            interval=3,
        )
        check_equal("PersistentVolumeClaims", before, self._volume_ids())

    def uninstall(self) -> None:
        for substring in ("delete applicationset", "delete -R -f"):
            (script,) = examples("docs/guides/uninstall.md", substring)
            self.user.run(script)
        wait_until("no pod is left", lambda: not self._pods(), seconds=TIMEOUT_SECONDS)

    def _has_ca(self, workload: str, ca: str) -> bool:
        return ca in self.cluster.kubectl(
            "exec", "-n", names.NAMESPACE, workload, "--", "cat", f"{TLS_MOUNT}/ca.crt"
        )

    def _volume_ids(self) -> set[str]:
        return {each["metadata"]["uid"] for each in self.cluster.kubectl.items("pvc", "-n", names.NAMESPACE)}

    def _link_build_cache(self) -> None:
        """Reuse the Debian packages and image layers from this checkout's last build."""
        directory = self.user.directory / ".novacron/images"
        directory.mkdir(exist_ok=True)
        for name in ("debian", "layers"):
            if not (directory / name).exists():
                (directory / name).symlink_to(STATE_DIR / name)

    def _import_pushed_images(self) -> None:
        """Import the pushed images into the nodes, as if the nodes had pulled them."""
        pushed = [line.split()[-2:] for line in self.push_log.read_text().splitlines()]
        archives = [Path(archive.partition(":")[2]) for archive, _ in pushed]
        with images.loading(self.cluster.nodes, archives):
            text = (self.user.directory / FLEET_FILE).read_text()
        pins = yaml.safe_load(text)["images"]
        for archive, (_, name) in zip(archives, pushed, strict=True):
            built = f"docker.io/{names.PRODUCT}/{archive.stem}:{VERSION}"
            digest = pins[IMAGES[archive.stem]]["digest"]
            pinned = f"{name.removeprefix('docker://').rpartition(':')[0]}@{digest}"
            for node in self.cluster.nodes:
                node.ctr("images", "tag", "--force", built, pinned)

    def _pods(self) -> list[Object]:
        return self.cluster.kubectl.items("pods", "-A", "-l", f"app.kubernetes.io/part-of={names.PRODUCT}")


def run_tutorial(cluster: Cluster, crds: CrdSet, report: Report) -> None:
    report.simulated["CoreDNS"] = "a placeholder pod for novacron doctor; the DNS server is not a pod"
    report.simulated["registry.example.com"] = "images pushed with skopeo are imported into the nodes"
    report.simulated["Argo CD's add-ons"] = "none: the cluster already has a metrics API and cert-manager"
    tutorial = report.step_with_result(
        "a cluster, Argo CD and an empty repository are ready", lambda: _set_up(cluster, crds)
    )
    if tutorial is None:
        return
    steps: list[tuple[str, Callable[[], None]]] = [
        *((block.step, partial(tutorial.follow, block)) for block in blocks(FIRST_PAGE)),
        ("the running region switches to a common CA", tutorial.switch_to_common_ca),
        ("the uninstall guide leaves no pod", tutorial.uninstall),
    ]
    previous_step = None
    for heading, action in steps:
        report.step(f"tutorial: {heading}", action, needs=previous_step)
        previous_step = f"tutorial: {heading}"
        if "Push" in heading:
            doctor = partial(tutorial.user.run, f"novacron doctor --cluster --context {REGION}")
            report.step_with_result("tutorial: the optional doctor passes before the first sync", doctor)
        elif "API" in heading:
            report.step("tutorial: the probes of doctor pass", tutorial.probe, needs=previous_step)


def _set_up(cluster: Cluster, crds: CrdSet) -> TutorialRun:
    find_toolchain("cert-manager", "helm")
    directory = cluster.supervisor.directory / "week"
    for each in ("work", "bin", "images"):
        (directory / each).mkdir(parents=True)
    cluster.kubectl.apply(
        [host_path_volume(cluster.supervisor.directory / "large", each, "20Gi") for each in range(3)]
    )
    cluster.kubectl.apply([_dns_placeholder_pod()])
    with images.loading(cluster.nodes, write_cert_manager(directory / "images")):
        apply_crds(cluster.kubectl, crds.in_groups({CERT_MANAGER_GROUP}))
    add_ons.install_cert_manager(cluster.kubectl)
    start_argo(cluster.supervisor, cluster.kubectl, crds.in_groups({"argoproj.io"}))
    origin = directory / "origin.git"
    git(directory, "init", "--quiet", "--bare", "--initial-branch=main", origin)
    push_log = directory / "pushed"
    push_log.touch()
    write_program(directory / "bin/skopeo", f'echo "$@" >>{push_log}')
    kubeconfig = directory / "kubeconfig"
    kubeconfig.write_text(cluster.kubectl("config", "view", "--raw", "--flatten"))
    cluster.kubectl("config", "rename-context", "region", REGION, f"--kubeconfig={kubeconfig}")
    path = (str(directory / "bin"), str(BINARIES), activated_environment()["PATH"])
    environment = {
        "KUBECONFIG": str(kubeconfig),
        "CLUSTER": REGION,
        "HUB": REGION,
        "PATH": os.pathsep.join(path),
        # The sandbox has no network access, and all packages are available locally.
        "UV_OFFLINE": "1",
    }
    user = TutorialUser(directory=directory / "work", origin=origin.as_uri(), environment=environment)
    return TutorialRun(cluster=cluster, user=user, push_log=push_log)


def _dns_placeholder_pod() -> Object:
    """Return a placeholder pod where clusters usually run CoreDNS. This cluster's DNS server is not a pod."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "coredns", "namespace": names.DNS_NAMESPACE, "labels": {"k8s-app": "kube-dns"}},
        "spec": {"containers": [{"name": "pause", "image": PAUSE}]},
    }
