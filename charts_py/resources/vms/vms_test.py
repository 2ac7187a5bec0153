import json
from pathlib import Path
from typing import Any

import pytest

from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_fleet
from charts_py.resources.dwcp import dwcp
from charts_py.resources.vms import vms

TRUSTED = {"security": {"certificates": "cert-manager", "issuer": {"name": "ca"}}}


def regions(folder: Path, *entries: dict[str, Any], **defaults: Any) -> tuple[Region, ...]:
    """`here` with these machines, and two that can receive."""
    others = [
        {"name": name, "network": {"dwcpEndpoint": f"{name}.example:8888", "dwcpCIDRs": ["192.0.2.0/24"]}}
        for name in ("there", "yonder")
    ]
    here = {"name": "here", "vms": list(entries), "network": {"dwcpCIDRs": ["198.51.100.0/24"]}}
    fleet = {"environment": "lab", "version": "3.0.0", "defaults": defaults or TRUSTED}
    (folder / "lab.yaml").write_text(json.dumps({**fleet, "regions": [here, *others]}))
    return read_fleet(folder)[0].regions


def entry(namespace: str, to: str = "there") -> dict[str, Any]:
    return {"select": {"namespace": namespace}, "to": to}


def of_kind(kind: str, found: list[Manifest]) -> list[Manifest]:
    return [each for each in found if each["kind"] == kind]


def test_the_operator_gets_rights_in_the_named_namespaces_and_nowhere_else(tmp_path: Path) -> None:
    here, there, _ = regions(tmp_path, entry("shop"), entry("office"), entry("shop", "yonder"))
    made = vms.manifests(here)
    assert [each["metadata"]["namespace"] for each in of_kind("Role", made)] == ["shop", "office"]
    assert not of_kind("ClusterRole", made)
    assert not vms.manifests(there)


def test_a_receiver_lets_in_whom_the_certificates_beside_the_machines_name(tmp_path: Path) -> None:
    here, there, yonder = regions(tmp_path, entry("shop"), entry("office", "yonder"))
    names = [each["spec"]["dnsNames"][0] for each in of_kind("Certificate", vms.manifests(here))]
    hosts = [dwcp.agent_config(each).hosts for each in (there, yonder)]
    assert hosts == [(names[0],), (names[1],)]
    (gateway,) = (each for each in dwcp.manifests(there) if each["metadata"]["name"].endswith("gateway"))
    assert "198.51.100.0/24" in gateway["spec"]["loadBalancerSourceRanges"]


@pytest.mark.parametrize(
    ("to", "defaults", "told"),
    [
        ("nowhere", TRUSTED, "allowed: there, yonder"),
        ("here", TRUSTED, "must be another region that has dwcp enabled"),
        ("there", {"dwcp": {}}, "use a ClusterIssuer"),
    ],
)
def test_copies_that_could_not_arrive_are_refused_in_the_fleet_file(
    tmp_path: Path, to: str, defaults: dict[str, Any], told: str
) -> None:
    with pytest.raises(FleetError, match=told):
        regions(tmp_path, entry("shop", to), **defaults)


def test_snapshot_class_that_retains_snapshots_is_refused(tmp_path: Path) -> None:
    with pytest.raises(FleetError, match="every sync would leave one behind"):
        regions(tmp_path, {**entry("shop"), "snapshotClass": "novacron-snapshots"})
