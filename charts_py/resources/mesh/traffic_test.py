import re
from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES, quorum
from charts_py.contract.settings.platform import ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.mesh import traffic as mesh_traffic
from tests.lab import lab

INTERNAL = lab(service_mesh=ServiceMesh(enabled=True))
PUBLIC = replace(INTERNAL, api=Api(host="api.lab.example"))


def specs(region: Region) -> dict[tuple[str, str], dict[str, Any]]:
    return {(obj["kind"], obj["metadata"]["name"]): obj["spec"] for obj in mesh_traffic.manifests(region)}


def test_write_is_retried_only_if_it_never_reached_a_server() -> None:
    download, read, write = specs(PUBLIC)[("VirtualService", names.API)]["http"]
    assert "match" not in write
    for rule in (download, write):
        assert set(rule["retries"]["retryOn"].split(",")).isdisjoint({"5xx", "gateway-error", "reset"})
    assert "gateway-error" in read["retries"]["retryOn"].split(",")


def test_only_disk_and_image_downloads_have_no_timeout() -> None:
    download, *others = specs(PUBLIC)[("VirtualService", names.API)]["http"]
    disks, images = (match["uri"]["regex"] for match in download["match"])
    assert re.fullmatch(disks, "/v1/vms/web-1/points/20261222T062537.123Z/vda")
    assert not re.fullmatch(disks, "/v1/vms/web-1")
    assert re.fullmatch(images, "/v1/images/vm/disk.img/content")
    assert not re.fullmatch(images, "/v1/images/vm/disk.img")
    assert "timeout" not in download
    assert [rule for rule in others if not rule["timeout"]] == []


@pytest.mark.parametrize("nodes", CONSENSUS_SIZES)
def test_outlier_ejection_always_leaves_a_quorum(nodes: int) -> None:
    ejected = nodes * mesh_traffic.max_ejection_percent(nodes) // 100
    assert nodes - ejected >= quorum(nodes)
