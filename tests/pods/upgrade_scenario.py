"""Follow the upgrade guide on a running region that an earlier release generated and deployed.

The earlier release's generator, images and `dwcp` create the repository, the pods and the recovery points.
"""

from __future__ import annotations

import json
import os
import re
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.version import VERSION
from dwcp_runtime.api.auth.tokens import Role
from tests.harness.argo import start_argo
from tests.harness.crds import CrdSet
from tests.harness.kubectl import CommandError, run
from tests.harness.report import Report, check_equal
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import wait_until
from tests.pods import consensus
from tests.pods.delivery import DeployedRegion, deploy
from tests.pods.fleet import FILE, GATEWAY, ExampleFleet
from tests.pods.local_cluster import Cluster
from tests.pods.release_scenario import create_token, wait_for_version

HOST, VM = "kvm-1", "web-1"
QEMU: Final = "qemu-system-x86_64"
DISK_BYTES: Final = 8 << 20
TIMEOUT_SECONDS: Final = 600

DEPLOY_STEP = "the earlier release runs a region with three etcd members, and stores keys and recovery points"
UPGRADE_STEP = f"the upgrade guide moves all pods to {VERSION}, and no acknowledged write is lost"


@dataclass(kw_only=True)
class Upgrade:
    """A running region, and the disk content that each of its recovery points must have."""

    region: DeployedRegion
    previous: Path
    previous_version: str
    token: str = ""
    contents: dict[str, bytes] = field(default_factory=dict)

    @property
    def host_dir(self) -> Path:
        return self.region.cluster.supervisor.directory / HOST


def run_upgrade(cluster: Cluster, crds: CrdSet, report: Report, previous: Path) -> None:
    """Run the scenario. `previous` is a checkout of the earlier release in which `make images` has run."""
    report.simulated["novacron host"] = "repeated until the operator has issued the certificate"
    report.simulated["novacron images --publish"] = "the nodes import the images; see make e2e-publishing"
    upgrade = report.step_with_result(DEPLOY_STEP, lambda: _deploy_previous(cluster, crds, report, previous))
    if upgrade is None:
        return
    revision = report.step_with_result(UPGRADE_STEP, lambda: _upgrade(upgrade)) or ""
    for name, action in {
        "the stored keys and recovery points are intact": lambda: _check_data(upgrade),
        "a host that was not upgraded still replicates": lambda: _replicate(upgrade, previous),
        "an upgraded host replicates with its existing certificate": lambda: _replicate(upgrade, CHECKOUT),
        "`git revert` restores the earlier release with all data": lambda: _revert(upgrade, revision),
    }.items():
        report.step(name, action, needs=UPGRADE_STEP)


def _deploy_previous(cluster: Cluster, crds: CrdSet, report: Report, previous: Path) -> Upgrade:
    argo = start_argo(cluster.supervisor, cluster.kubectl, crds.in_groups({"argoproj.io"}))
    fleet = ExampleFleet.create(cluster.supervisor.directory / "fleet", release=previous)
    fleet.enroll_host(HOST)
    fleet.change("acp: {nodes: 1}", "acp: {nodes: 3}")
    region = DeployedRegion(cluster=cluster, fleet=fleet, argo=argo, log=report.log)
    run([_program(previous, "novacron"), "synth", "--root", fleet.repository.root])
    deploy(region, fleet.git.push("Describe our region"), load_balancer=True)
    (version,) = re.findall(r"^version: (\S+)", (fleet.repository.root / FILE).read_text(), re.MULTILINE)
    consensus.wait_for_voters(region)
    consensus.put(region, "before-upgrade", b"stored")
    upgrade = Upgrade(
        region=region, previous=previous, previous_version=version, token=create_token(region, Role.ADMIN)
    )
    upgrade.host_dir.mkdir()
    _enroll_host(upgrade)
    for _ in range(2):
        _replicate(upgrade, previous)
    return upgrade


def _enroll_host(upgrade: Upgrade) -> None:
    command = [
        _program(upgrade.previous, "novacron"),
        "host",
        HOST,
        "--root",
        upgrade.region.fleet.repository.root,
    ]

    def request_bundle() -> str | None:
        try:
            return run(command, environment=upgrade.region.kubectl.environment)
        except CommandError:
            return None

    bundle = wait_until(f"a certificate for {HOST}", request_bundle, seconds=TIMEOUT_SECONDS, interval=1)
    run([_program(upgrade.previous, "dwcp"), "join", "--tls", upgrade.host_dir / "tls"], stdin=bundle)


def _replicate(upgrade: Upgrade, release: Path) -> None:
    """Create a recovery point of a paused VM with the `dwcp` of `release`, and check all stored data."""
    directory, supervisor = upgrade.host_dir, upgrade.region.cluster.supervisor
    number = len(upgrade.contents) + 1
    content = (bytes([number]) * (1 << 20)).ljust(DISK_BYTES, b"\xaa")
    disk, qmp = directory / "disk.raw", directory / f"qmp-{number}"
    disk.write_bytes(content)
    with supervisor.scope():
        qemu = supervisor.start(
            f"qemu-{number}",
            [
                QEMU,
                *("-S", "-nodefaults", "-display", "none", "-m", "32", "-qmp", f"unix:{qmp},server,wait=off"),
                *("-uuid", "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"),
                *("-drive", f"file={disk},format=raw,if=virtio,id=vda"),
            ],
        )
        supervisor.wait_ready(qemu, qmp.exists)
        options = ["--qmp", qmp, "--tls", directory / "tls", "--state", directory, "--once", "--json"]
        output = run([_program(release, "dwcp"), "protect", VM, GATEWAY, *options], seconds=TIMEOUT_SECONDS)
    upgrade.contents[json.loads(output.splitlines()[-1])["point"]] = content
    _check_data(upgrade)


def _upgrade(upgrade: Upgrade) -> str:
    region, fleet = upgrade.region, upgrade.region.fleet
    fleet.change(f"version: {upgrade.previous_version}", f"version: {VERSION}")
    fleet.repository.synth()
    diff = fleet.repository.novacron("diff")
    check_equal(f"exit code of novacron diff: {diff.stderr}", 0, diff.returncode)
    with consensus.write_load(region):
        revision = fleet.git.push(f"Upgrade to {VERSION}")
        path = f"{BINARIES}{os.pathsep}{os.environ['PATH']}"
        connect = fleet.repository.novacron("connect", **region.kubectl.environment, PATH=path)
        check_equal(f"exit code of novacron connect: {connect.stdout}{connect.stderr}", 0, connect.returncode)
        region.wait_for_revision(revision, seconds=TIMEOUT_SECONDS)
        wait_for_version(region, VERSION)
    region.kubectl("delete", "networkpolicy", "allow-hosts", "-n", names.NAMESPACE, "--ignore-not-found")
    return revision


def _revert(upgrade: Upgrade, revision: str) -> None:
    region = upgrade.region
    region.wait_for_revision(region.fleet.git.revert(revision), seconds=TIMEOUT_SECONDS)
    wait_for_version(region, upgrade.previous_version)
    _check_data(upgrade)


def _check_data(upgrade: Upgrade) -> None:
    consensus.wait_for_voters(upgrade.region)
    check_equal("key", b"stored", consensus.get(upgrade.region, "before-upgrade"))
    points: list[dict[str, Any]] = json.loads(_get(upgrade, f"/v1/vms/{VM}"))["points"]
    check_equal("recovery points", sorted(upgrade.contents), sorted(each["point"] for each in points))
    for name, content in upgrade.contents.items():
        disk = _get(upgrade, f"/v1/vms/{VM}/points/{name}/vda")
        check_equal(f"the disk of {name} is unchanged", True, disk == content)


def _get(upgrade: Upgrade, path: str) -> bytes:
    headers = {"Authorization": f"Bearer {upgrade.token}"}
    with urllib.request.urlopen(
        urllib.request.Request(f"http://{names.API}{path}", headers=headers), timeout=60
    ) as response:
        return bytes(response.read())


def _program(release: Path, name: str) -> Path:
    return release / ".venv" / "bin" / name
