import re
from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES, quorum
from charts_py.contract.settings.platform import Dns, ServiceMesh, SharedName
from charts_py.contract.settings.workloads import Api
from charts_py.resources.mesh import traffic as mesh_traffic
from charts_py.resources.network import dns
from tests.lab import lab

INTERNAL = lab(service_mesh=ServiceMesh(enabled=True))
PUBLIC = replace(INTERNAL, api=Api(host="api.lab.example"))
REPEATS = {"5xx", "502", "503", "504", "gateway-error", "reset"}
"""The retry conditions under which a server can receive a request twice."""


def specs(region: Region) -> dict[tuple[str, str], dict[str, Any]]:
    return {(obj["kind"], obj["metadata"]["name"]): obj["spec"] for obj in mesh_traffic.manifests(region)}


@pytest.mark.parametrize("shared", [None, "api.example"])
def test_one_https_server_has_all_hosts_and_external_dns_sees_only_the_regional_host(
    shared: str | None,
) -> None:
    name = SharedName(host=shared, health_check="0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01") if shared else None
    region = replace(PUBLIC, dns=Dns(provider="route53", shared=name))
    gateways = [each for each in mesh_traffic.manifests(region) if each["kind"] == "Gateway"]
    servers = [server for each in gateways for server in each["spec"]["servers"]]
    hosts = [f"./{host}" for host in ("api.lab.example", shared) if host]
    assert [each["hosts"] for each in servers if each["port"]["protocol"] == "HTTPS"] == [hosts]
    assert [host for each in servers if each["tls"].get("httpsRedirect") for host in each["hosts"]] == hosts
    (published,) = (
        each
        for each in gateways
        if not dns.IGNORE_ANNOTATIONS.items() <= each["metadata"].get("annotations", {}).items()
    )
    assert {host for server in published["spec"]["servers"] for host in server["hosts"]} == {hosts[0]}


def test_write_is_retried_only_if_it_never_reached_a_server() -> None:
    download, read, write = specs(PUBLIC)[("VirtualService", names.API)]["http"]
    assert "match" not in write
    for rule in (download, write):
        assert set(rule["retries"]["retryOn"].split(",")).isdisjoint(REPEATS)
    assert REPEATS & set(read["retries"]["retryOn"].split(",")) == {"503", "reset"}


def test_only_disk_and_image_downloads_have_no_timeout() -> None:
    download, *others = specs(PUBLIC)[("VirtualService", names.API)]["http"]
    disks, images = (match["uri"]["regex"] for match in download["match"])
    assert re.fullmatch(disks, "/v1/vms/web-1/points/20261222T062537.123Z/vda")
    assert not re.fullmatch(disks, "/v1/vms/web-1")
    assert re.fullmatch(images, "/v1/images/vm/disk.img/content")
    assert not re.fullmatch(images, "/v1/images/vm/disk.img")
    assert "timeout" not in download
    assert [rule for rule in others if not rule["timeout"]] == []


def test_every_retry_can_leave_the_zone() -> None:
    routes = [route for spec in specs(PUBLIC).values() for route in spec.get("http", [])]
    assert len(routes) == 9
    assert all(route["retries"]["retryRemoteLocalities"] for route in routes)


def consensus_retries(method: str, path: str) -> dict[str, Any]:
    """Return the retry policy of the first route that matches a request."""

    def matches(condition: dict[str, str] | None, value: str) -> bool:
        if condition is None:
            return True
        return condition.get("exact") == value or bool(re.fullmatch(condition.get("regex", ""), value))

    return next(
        route["retries"]
        for route in specs(INTERNAL)[("VirtualService", "novacron-consensus-internal")]["http"]
        for match in route["match"]
        if matches(match.get("method"), method) and matches(match.get("uri"), path)
    )


@pytest.mark.parametrize(
    ("method", "path", "timeout", "repeated"),
    [
        ("GET", "/v1/keys/a", "3s", True),
        ("GET", "/v1/watch", "3s", True),
        ("PUT", "/v1/leases/1f", "3s", True),
        ("PUT", "/v1/keys/v1/leases/1f", "8s", False),
        ("DELETE", "/v1/keys/a", "8s", False),
        ("POST", "/v1/transactions", "8s", False),
        ("POST", "/v1/snapshots", "310s", False),
    ],
)
def test_sidecar_repeats_only_reads_and_renewals_after_a_timeout(
    method: str, path: str, timeout: str, repeated: bool
) -> None:
    retries = consensus_retries(method, path)
    assert retries["perTryTimeout"] == timeout
    assert bool(REPEATS & set(retries["retryOn"].split(","))) == repeated


@pytest.mark.parametrize("nodes", CONSENSUS_SIZES)
def test_envoy_can_eject_every_minority_and_no_more(nodes: int) -> None:
    percent = mesh_traffic.max_ejection_percent(nodes)
    # This is the comparison in Envoy's `DetectorImpl::ejectHost`.
    ejectable = sum(100.0 * count / nodes <= percent for count in range(1, nodes + 1))
    assert ejectable == nodes - quorum(nodes)
