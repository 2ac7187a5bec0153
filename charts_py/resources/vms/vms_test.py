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


def regions(directory: Path, *entries: dict[str, Any], **defaults: Any) -> tuple[Region, ...]:
    """Return the region `here`, with these `vms` entries, and two regions that accept recovery points."""
    others = [
        {"name": name, "network": {"dwcpEndpoint": f"{name}.example:8888", "dwcpCIDRs": ["192.0.2.0/24"]}}
        for name in ("there", "yonder")
    ]
    source = {"name": "here", "vms": list(entries), "network": {"dwcpCIDRs": ["198.51.100.0/24"]}}
    fleet = {"environment": "lab", "version": "3.7.0", "defaults": defaults or TRUSTED}
    (directory / "lab.yaml").write_text(json.dumps({**fleet, "regions": [source, *others]}))
    return read_fleet(directory)[0].regions


def entry(namespace: str, to: str = "there") -> dict[str, Any]:
    return {"select": {"namespace": namespace}, "to": to}


def of_kind(kind: str, objects: list[Manifest]) -> list[Manifest]:
    return [each for each in objects if each["kind"] == kind]


def test_operator_gets_roles_only_in_the_selected_vm_namespaces(tmp_path: Path) -> None:
    source, target, _ = regions(tmp_path, entry("shop"), entry("office"), entry("shop", "yonder"))
    objects = vms.manifests(source)
    assert [each["metadata"]["namespace"] for each in of_kind("Role", objects)] == ["shop", "office"]
    assert not of_kind("ClusterRole", objects)
    assert not vms.manifests(target)


def test_target_region_allows_the_certificate_names_and_cidrs_of_its_senders(tmp_path: Path) -> None:
    source, target, other_target = regions(tmp_path, entry("shop"), entry("office", "yonder"))
    names = [each["spec"]["dnsNames"][0] for each in of_kind("Certificate", vms.manifests(source))]
    hosts = [dwcp.agent_config(each).hosts for each in (target, other_target)]
    assert hosts == [(names[0],), (names[1],)]
    (gateway,) = (each for each in dwcp.manifests(target) if each["metadata"]["name"].endswith("gateway"))
    assert "198.51.100.0/24" in gateway["spec"]["loadBalancerSourceRanges"]


@pytest.mark.parametrize(
    ("to", "defaults", "message"),
    [
        ("nowhere", TRUSTED, "allowed: there, yonder"),
        ("here", TRUSTED, "must be another region that has dwcp enabled"),
        ("there", {"dwcp": {}}, "use a ClusterIssuer"),
    ],
)
def test_invalid_replication_target_or_issuer_is_rejected(
    tmp_path: Path, to: str, defaults: dict[str, Any], message: str
) -> None:
    with pytest.raises(FleetError, match=message):
        regions(tmp_path, entry("shop", to), **defaults)


def test_snapshot_class_that_retains_snapshots_is_refused(tmp_path: Path) -> None:
    with pytest.raises(FleetError, match="every sync would leave one behind"):
        regions(tmp_path, {**entry("shop"), "snapshotClass": "novacron-snapshots"})
