from pathlib import Path

import pytest

from charts_py.fleet.read import read_sources
from charts_py.fleet.warnings import (
    certificate_right_warnings,
    gitlab_url_warnings,
    monitoring_budget_warnings,
    monitoring_replica_warnings,
    open_gateway_warnings,
    prometheus_volume_warnings,
    trust_warnings,
)

SIGNED = "security: {certificates: cert-manager, issuer: {name: ca}}"


def ca_warnings(tmp_path: Path, one: str, other: str, defaults: str = "") -> list[tuple[str, int | None]]:
    """Return each warning's message and line for two regions, the second of which has a DWCP endpoint."""
    file = tmp_path / "lab.yaml"
    file.write_text(
        f"environment: lab\nversion: 3.0.0\ndefaults: {{{defaults}}}\nregions:\n"
        f"  - name: one\n    {one}\n"
        f"  - name: other\n    network: {{dwcpEndpoint: 'dwcp.other.example:8888'}}\n    {other}\n"
    )
    problems = trust_warnings(
        read_sources(file), lambda region: region.security.certificates == "self-signed"
    )
    return [(problem.message, problem.location.line) for problem in problems]


def test_regions_with_shared_ca_cause_no_warning(tmp_path: Path) -> None:
    assert ca_warnings(tmp_path, "", "", defaults=SIGNED) == []


def test_regions_that_exchange_no_data_need_no_shared_ca(tmp_path: Path) -> None:
    assert ca_warnings(tmp_path, "dwcp: {enabled: false}", "") == []


@pytest.mark.parametrize(
    ("one", "other", "names", "line"),
    [
        (SIGNED, "security: {certificates: self-signed}", "agents in other and", 9),
        ("security: {certificates: self-signed}", SIGNED, "agents in one and", 6),
        ("", "", "agents in one, other and", 5),
    ],
)
def test_self_signed_region_with_peers_is_reported_with_its_line(
    tmp_path: Path, one: str, other: str, names: str, line: int
) -> None:
    ((message, actual_line),) = ca_warnings(tmp_path, one, other)
    assert names in message
    assert actual_line == line


NO_STORAGE = "{values: {kube-prometheus-stack: {prometheus: {prometheusSpec: {storageSpec: {}}}}}}"


@pytest.mark.parametrize(
    ("add_ons", "lines"),
    [
        ("{}", [5]),
        ("null", []),
        ("{prometheus: {managed: false}}", []),
        (f"{{prometheus: {NO_STORAGE}}}", []),
    ],
)
def test_prometheus_add_on_is_reported_until_its_storage_is_decided(tmp_path, add_ons, lines):
    file = tmp_path / "lab.yaml"
    file.write_text(
        "environment: lab\nversion: 3.1.0\nargocd: {mode: hub, repoURL: 'https://git.example/fleet.git'}\n"
        f"regions:\n  - {{name: one, monitoring: {{prometheus: true}}, addOns: {add_ons}}}\n"
    )
    assert [problem.location.line for problem in prometheus_volume_warnings(read_sources(file))] == lines


def stack(prometheus: str, alertmanager: str) -> str:
    values = f"prometheus: {{prometheusSpec: {{{prometheus}}}}}, alertmanager: {{{alertmanager}}}"
    return f"{{prometheus: {{values: {{kube-prometheus-stack: {{{values}}}}}}}}}"


@pytest.mark.parametrize(
    ("members", "add_ons", "lines"),
    [
        (3, "{}", [5]),
        (3, stack("replicas: 2", ""), [5]),
        (3, stack("", "alertmanagerSpec: {replicas: 2}"), [5]),
        (3, stack("replicas: 2", "alertmanagerSpec: {replicas: 2}"), []),
        (3, stack("replicas: 1", "alertmanagerSpec: {replicas: 1}"), []),
        (3, stack("replicas: 2", "enabled: false"), []),
        (3, "{prometheus: {managed: false}}", []),
        (3, "null", []),
        (1, "{}", []),
    ],
)
def test_redundant_region_is_reported_until_its_monitoring_replicas_are_decided(
    tmp_path, members, add_ons, lines
):
    file = tmp_path / "lab.yaml"
    file.write_text(
        "environment: lab\nversion: 3.1.0\nargocd: {mode: hub, repoURL: 'https://git.example/fleet.git'}\n"
        f"regions:\n  - {{name: one, monitoring: {{prometheus: true}}, addOns: {add_ons}, "
        f"dwcp: {{acp: {{nodes: {members}}}}}}}\n"
    )
    assert [problem.location.line for problem in monitoring_replica_warnings(read_sources(file))] == lines


@pytest.mark.parametrize(
    ("url", "lines"),
    [
        ("https://gitlab.example.com/acme/deploy", [3]),
        ("https://gitlab.com/acme/team/deploy/", [3]),
        ("https://gitlab.example.com/acme/deploy.git", []),
        ("git@gitlab.com:acme/deploy", []),
        ("https://github.com/gitlab/deploy", []),
    ],
)
def test_gitlab_http_url_without_git_suffix_is_reported(tmp_path, url, lines):
    file = tmp_path / "lab.yaml"
    file.write_text(
        f"environment: lab\nversion: 3.1.0\nargocd: {{mode: hub, repoURL: '{url}'}}\n"
        "regions: [{name: one}]\n"
    )
    assert [problem.location.line for problem in gitlab_url_warnings(read_sources(file))] == lines


@pytest.mark.parametrize("name", ["prometheus", "alertmanager"])
@pytest.mark.parametrize(
    ("budget", "spec", "is_reported"),
    [
        ("enabled: true", "replicas: 1", True),
        ("enabled: true", "", True),
        ("enabled: true", "replicas: 2", False),
        ("enabled: false", "replicas: 1", False),
        ("enabled: true, minAvailable: 0", "replicas: 1", False),
        ("enabled: true, minAvailable: '', maxUnavailable: 1", "replicas: 1", False),
    ],
)
def test_budget_that_protects_a_single_monitoring_pod_is_reported(tmp_path, name, budget, spec, is_reported):
    values = f"{name}: {{podDisruptionBudget: {{{budget}}}, {name}Spec: {{{spec}}}}}"
    file = tmp_path / "lab.yaml"
    file.write_text(
        "environment: lab\nversion: 3.1.0\nargocd: {mode: hub, repoURL: 'https://git.example/fleet.git'}\n"
        "regions:\n  - name: one\n    monitoring: {prometheus: true}\n"
        f"    addOns: {{prometheus: {{values: {{kube-prometheus-stack: {{{values}}}}}}}}}\n"
    )
    messages = [problem.message for problem in monitoring_budget_warnings(read_sources(file))]
    assert len(messages) == is_reported
    assert all(f"set {name}.podDisruptionBudget.enabled to false" in message for message in messages)


@pytest.mark.parametrize(
    ("entry", "second_has_mesh", "lines"),
    [
        ("name: web", "true", [7]),
        ("name: web", "false", []),
        ("name: web, namespace: shop", "true", []),
        ("name: novacron-api", "true", []),
    ],
)
def test_certificate_entry_is_reported_if_only_meshes_use_it(tmp_path, entry, second_has_mesh, lines):
    file = tmp_path / "lab.yaml"
    file.write_text(
        "environment: lab\nversion: 3.7.0\ndefaults:\n  serviceMesh: {enabled: true}\n"
        f"  consensus:\n    rights:\n      - {{{entry}}}\n"
        f"regions: [{{name: one}}, {{name: two, serviceMesh: {{enabled: {second_has_mesh}}}}}]\n"
    )
    assert [problem.location.line for problem in certificate_right_warnings(read_sources(file))] == lines


OPEN = "network: {dwcpEndpoint: 'NAME.example:8888'}"
LISTED = "network: {dwcpEndpoint: 'NAME.example:8888', dwcpCIDRs: [192.0.2.0/24]}"
ANY = LISTED.replace("192.0.2.0/24", "0.0.0.0/0")
HOSTS = "store: {hosts: [{name: kvm-1.example, cidrs: [198.51.100.0/24]},\n  {name: kvm-2.example%s}]}"
VMS = f"{SIGNED}, vms: [{{select: {{namespace: shop}}, to: a}}]"


@pytest.mark.parametrize(
    ("defaults", "regions", "expected"),
    [
        ("", [LISTED, LISTED, OPEN], [(7, "region c", "a, b", "network.dwcpCIDRs")]),
        ("", [LISTED, OPEN], [(6, "region b", "a", "network.dwcpCIDRs")]),
        ("", [LISTED, VMS], [(6, "region b", "a", "network.dwcpCIDRs")]),
        ("", [f"{LISTED}, {HOSTS % ''}", LISTED], [(6, "host kvm-2.example", "a", "cidrs")]),
        (HOSTS % "", [LISTED, LISTED], [(4, "host kvm-2.example", "a, b", "cidrs")]),
        (HOSTS % ", cidrs: [0.0.0.0/0]", [LISTED, LISTED], []),
        ("", [LISTED, LISTED, ANY], []),
        ("", [LISTED, LISTED, ""], []),
        ("", [OPEN, OPEN], []),
        ("", [ANY, OPEN], []),
    ],
)
def test_sender_without_cidrs_is_named_with_its_line_if_others_list_theirs(
    tmp_path: Path, defaults: str, regions: list[str], expected: list[tuple[int, str, str, str]]
) -> None:
    entries = [
        f"- {{name: {name}, {settings.replace('NAME', name)}}}\n"
        for name, settings in zip("abc", regions, strict=False)
    ]
    file = tmp_path / "lab.yaml"
    file.write_text(
        f"environment: lab\nversion: 3.0.0\ndefaults: {{{defaults}}}\nregions:\n{''.join(entries)}"
    )

    problems = open_gateway_warnings(read_sources(file))

    for problem, (line, sender, receivers, setting) in zip(problems, expected, strict=True):
        assert problem.location.line == line
        assert problem.message.startswith(f"{sender} lists no source networks")
        assert f" in {receivers} admit every address. Set its {setting} to" in problem.message
