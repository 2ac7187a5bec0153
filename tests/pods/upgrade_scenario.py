"""Follows the upgrade guide on a running region that an earlier release generated and deployed.

The earlier release's generator, images and `dwcp` create the repository, the pods and the recovery points.
"""

from __future__ import annotations

import json
import re
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.version import VERSION
from dwcp_runtime.api.auth.tokens import Role
from tests.e2e.argo import start_argo
from tests.e2e.crds import Definitions
from tests.e2e.kubectl import CommandError, run
from tests.harness.report import Report, check_same
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import until
from tests.pods import consensus
from tests.pods.delivery import Delivery, deploy
from tests.pods.fleet import FILE, GATEWAY, ExampleFleet
from tests.pods.local_cluster import Site
from tests.pods.release_scenario import make_token, wait_for_version

HOST, VM = "kvm-1", "web-1"
DISK_BYTES: Final = 8 << 20
TIMEOUT_SECONDS: Final = 600

DEPLOYED = "the earlier release runs a region with three etcd members, and stores keys and recovery points"
UPGRADED = f"the upgrade guide moves all pods to {VERSION}, and no acknowledged write is lost"


@dataclass(kw_only=True)
class Upgrade:
    """A running region, and the disk content that each of its recovery points must have."""

    delivery: Delivery
    previous: Path
    previous_version: str
    token: str = ""
    contents: dict[str, bytes] = field(default_factory=dict)

    @property
    def host_dir(self) -> Path:
        return self.delivery.site.supervisor.folder / HOST


def run_upgrade(site: Site, definitions: Definitions, report: Report, previous: Path) -> None:
    """Run the scenario. `previous` is a checkout of the earlier release in which `make images` has run."""
    report.played["novacron images --publish"] = "the nodes import the images; see make e2e-publishing"
    upgrade = report.make(DEPLOYED, lambda: _deploy_previous(site, definitions, report, previous))
    if upgrade is None:
        return
    revision = report.make(UPGRADED, lambda: _upgrade(upgrade)) or ""
    for name, action in {
        "the stored keys and recovery points are intact": lambda: _check_data(upgrade),
        "a host that was not upgraded still replicates": lambda: _replicate(upgrade, previous),
        "an upgraded host replicates with its existing certificate": lambda: _replicate(upgrade, CHECKOUT),
        "`git revert` restores the earlier release with all data": lambda: _revert(upgrade, revision),
    }.items():
        report.step(name, action, needs=UPGRADED)


def _deploy_previous(site: Site, definitions: Definitions, report: Report, previous: Path) -> Upgrade:
    argo = start_argo(site.supervisor, site.kubectl, definitions.of_groups({"argoproj.io"}))
    fleet = ExampleFleet.make(site.supervisor.folder / "fleet", release=previous)
    fleet.let_in(HOST)
    fleet.change("acp: {nodes: 1}", "acp: {nodes: 3}")
    delivery = Delivery(site=site, fleet=fleet, argo=argo, say=report.say)
    run([_program(previous, "novacron"), "synth", "--root", fleet.copy.root])
    deploy(delivery, fleet.git.push("Describe our region"), balanced=True)
    consensus.until_voters(delivery)
    consensus.put(delivery, "before-upgrade", b"stored")
    (version,) = re.findall(r"^version: (\S+)", (fleet.copy.root / FILE).read_text(), re.MULTILINE)
    upgrade = Upgrade(
        delivery=delivery, previous=previous, previous_version=version, token=make_token(delivery, Role.ADMIN)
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
        upgrade.delivery.fleet.copy.root,
    ]

    def request_bundle() -> str | None:
        try:
            return run(command, environment=upgrade.delivery.kubectl.environment)
        except CommandError:
            return None

    bundle = until(f"a certificate for {HOST}", request_bundle, seconds=TIMEOUT_SECONDS, interval=1)
    run([_program(upgrade.previous, "dwcp"), "join", "--tls", upgrade.host_dir / "tls"], stdin=bundle)


def _replicate(upgrade: Upgrade, release: Path) -> None:
    """Create a recovery point of a paused VM with the `dwcp` of `release`, and check all stored data."""
    directory, supervisor = upgrade.host_dir, upgrade.delivery.site.supervisor
    number = len(upgrade.contents) + 1
    content = (bytes([number]) * (1 << 20)).ljust(DISK_BYTES, b"\xaa")
    disk, qmp = directory / "disk.raw", directory / f"qmp-{number}"
    disk.write_bytes(content)
    with supervisor.scope():
        qemu = supervisor.start(
            f"qemu-{number}",
            [
                "qemu-system-x86_64",
                *("-S", "-nodefaults", "-display", "none", "-m", "32", "-qmp", f"unix:{qmp},server,wait=off"),
                *("-uuid", "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"),
                *("-drive", f"file={disk},format=raw,if=virtio,id=vda"),
            ],
        )
        supervisor.ready(qemu, qmp.exists)
        options = ["--qmp", qmp, "--tls", directory / "tls", "--state", directory, "--once", "--json"]
        output = run([_program(release, "dwcp"), "protect", VM, GATEWAY, *options], seconds=TIMEOUT_SECONDS)
    upgrade.contents[json.loads(output.splitlines()[-1])["point"]] = content
    _check_data(upgrade)


def _upgrade(upgrade: Upgrade) -> str:
    delivery, fleet = upgrade.delivery, upgrade.delivery.fleet
    fleet.change(f"version: {upgrade.previous_version}", f"version: {VERSION}")
    fleet.copy.synth()
    diff = fleet.copy.novacron("diff")
    check_same(f"exit code of novacron diff: {diff.stderr}", 0, diff.returncode)
    with consensus.written_to(delivery):
        revision = fleet.git.push(f"Upgrade to {VERSION}")
        delivery.kubectl("apply", "--server-side", "--field-manager=novacron", "-f", fleet.settings)
        delivery.arrived(revision, seconds=TIMEOUT_SECONDS)
        wait_for_version(delivery, VERSION)
    return revision


def _revert(upgrade: Upgrade, revision: str) -> None:
    delivery = upgrade.delivery
    delivery.arrived(delivery.fleet.git.revert(revision), seconds=TIMEOUT_SECONDS)
    wait_for_version(delivery, upgrade.previous_version)
    _check_data(upgrade)


def _check_data(upgrade: Upgrade) -> None:
    consensus.until_voters(upgrade.delivery)
    check_same("key", b"stored", consensus.get(upgrade.delivery, "before-upgrade"))
    points: list[dict[str, Any]] = json.loads(_get(upgrade, f"/v1/vms/{VM}"))["points"]
    check_same("recovery points", sorted(upgrade.contents), sorted(each["point"] for each in points))
    for name, content in upgrade.contents.items():
        disk = _get(upgrade, f"/v1/vms/{VM}/points/{name}/vda.raw")
        check_same(f"the disk of {name} is unchanged", True, disk == content)


def _get(upgrade: Upgrade, path: str) -> bytes:
    headers = {"Authorization": f"Bearer {upgrade.token}"}
    with urllib.request.urlopen(
        urllib.request.Request(f"http://{names.API}{path}", headers=headers), timeout=60
    ) as response:
        return bytes(response.read())


def _program(release: Path, name: str) -> Path:
    return release / ".venv" / "bin" / name
