from pathlib import Path

import pytest

from charts_py.contract.finding import Finding
from charts_py.fleet.copied_values import copied_value_warnings
from charts_py.fleet.problem import format_path, headline
from charts_py.fleet.read import read_sources

HEAD = """\
version: 3.6.0
argocd: {mode: hub, repoURL: "https://git.example/fleet.git"}
"""
REGION = """\
  - name: r#
    serviceMesh: {enabled: true}
    api: {host: api#.example}
    network: {dwcpEndpoint: "dwcp#.example:888#"}
    addOns: {externalDns: {values: {external-dns: {txtOwnerId: owner#}}}}
    dns:
      provider: route53
      shared:
        host: global.example
        healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c0#
        awsRegion: eu-west-#
"""
FIRST, SECOND = REGION.replace("#", "1"), REGION.replace("#", "2")
SLIPS = [
    ("api2", "api1", "api.host"),
    ("api2", "global", "api.host"),
    ("dwcp2", "dwcp1", "network.dwcpEndpoint"),
    ("9c02", "9c01", "dns.shared.healthCheck"),
    ("owner2", "owner1", "addOns.externalDns.values.external-dns.txtOwnerId"),
]


def warnings(directory: Path, **environments: str) -> list[Finding]:
    for name, regions in environments.items():
        (directory / f"{name}.yaml").write_text(f"environment: {name}\n{HEAD}regions:\n{regions}")
    return list(copied_value_warnings(read_sources(directory)))


def test_regions_that_share_only_the_global_name_get_no_warning(tmp_path):
    assert warnings(tmp_path, production=FIRST + SECOND) == []


@pytest.mark.parametrize(("own", "copied", "setting"), [*SLIPS, ("west-2", "west-1", "dns.shared.awsRegion")])
def test_value_of_another_region_is_reported_at_its_line(tmp_path, own, copied, setting):
    (problem,) = warnings(tmp_path, production=FIRST + SECOND.replace(own, copied))
    assert format_path(problem.keys) == f"regions[1].{setting}"
    assert copied in str(problem.excerpt)


@pytest.mark.parametrize(("own", "copied", "setting"), [*SLIPS, ("staging", "global", "dns.shared.host")])
def test_value_of_another_file_is_reported_with_both_lines(tmp_path, own, copied, setting):
    staging = SECOND.replace("global", "staging").replace(own, copied)
    (problem,) = warnings(tmp_path, production=FIRST, staging=staging)
    assert (Path(problem.location.file).name, format_path(problem.keys)) == (
        "staging.yaml",
        f"regions[0].{setting}",
    )

    line = (tmp_path / "production.yaml").read_text().partition(copied)[0].count("\n") + 1
    assert headline(problem).endswith(f"production.yaml:{line})")


def test_host_under_defaults_is_reported_once(tmp_path):
    regions = "  [{name: a}, {name: b}, {name: c}]\ndefaults: {api: {host: api.example}}\n"
    (problem,) = warnings(tmp_path, production=regions)
    assert problem.keys == ("defaults", "api", "host")


@pytest.mark.parametrize(("port", "count"), [(8881, 1), (8882, 0)])
def test_endpoints_without_dns_records_may_differ_only_in_their_port(tmp_path, port, count):
    region = "  - {{name: {}, network: {{dwcpEndpoint: 'proxy.example:{}'}}}}\n"
    assert len(warnings(tmp_path, one=region.format("a", 8881), two=region.format("b", port))) == count


def test_regions_at_cloudflare_do_not_conflict_over_route_53_settings(tmp_path):
    regions = "".join(region.partition("        healthCheck")[0] for region in (FIRST, SECOND))
    assert warnings(tmp_path, production=regions.replace("route53", "cloudflare")) == []
