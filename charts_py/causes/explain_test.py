from pathlib import Path

import pytest

from charts_py.causes.explain import UnknownPathError, explain, render_rows
from charts_py.fleet.check import FleetSource
from charts_py.fleet.read import read_sources

TEXT = """\
environment: lab
version: 3.0.0
defaults:
  api: {minReplicas: 4, spot: true}
  security: {issuer: {kind: Issuer}}
regions:
  - name: us-east-1
    api: {minReplicas: 20}
    security: {issuer: {name: x}}
    network: {dwcpEndpoint: "us:8888"}
  - name: eu-west-1
    cluster: eu
    security: {issuer: {name: y}}
waivers:
  - {rule: r, object: o, reason: why, expires: 2030-01-31}
"""


@pytest.fixture
def files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[FleetSource, ...]:
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet" / "lab.yaml").write_text(TEXT)
    monkeypatch.chdir(tmp_path)
    return read_sources(Path("fleet"))


def explained_rows(files: tuple[FleetSource, ...], path: str) -> list[tuple[str, object, str]]:
    return [(row.path.removeprefix("lab."), row.value, str(row.origin)) for row in explain(files, path)]


@pytest.mark.parametrize(
    "path",
    [
        "lab.regions.us-east-1.api.minReplicas",
        "lab/us-east-1 api.minReplicas",
        "lab/us-east-1/api/minReplicas",
        "lab regions[0].api.minReplicas",
    ],
)
def test_all_path_notations_select_same_setting(files: tuple[FleetSource, ...], path: str) -> None:
    assert explained_rows(files, path) == [("regions.us-east-1.api.minReplicas", 20, "fleet/lab.yaml:8:24")]


@pytest.mark.parametrize(
    ("path", "value", "origin"),
    [
        ("eu-west-1.api.minReplicas", 4, "fleet/lab.yaml:4:22"),
        ("eu-west-1.api.maxReplicas", 100, "default"),
        ("eu-west-1.api.resources.limits.memory", None, "default: the memory request"),
        ("eu-west-1.security.issuer.name", "y", "fleet/lab.yaml:13:31"),
        ("eu-west-1.security.issuer.kind", "Issuer", "fleet/lab.yaml:5:29"),
        ("eu-west-1.cluster", "eu", "fleet/lab.yaml:12:14"),
        ("us-east-1.cluster", "us-east-1", "derived: the region's name"),
        ("us-east-1.version", "3.0.0", "fleet/lab.yaml:2:10"),
        ("us-east-1.network.kubeApiCIDRs", ["0.0.0.0/0"], "default"),
        ("home", "us-east-1", "derived: the first region"),
        ("waivers.0.expires", "2030-01-31", "fleet/lab.yaml:15:48"),
        ("defaults.api.spot", True, "fleet/lab.yaml:4:31"),
        (
            "eu-west-1.peers",
            ["us-east-1"],
            "derived: every other region with dwcp.enabled and network.dwcpEndpoint",
        ),
    ],
)
def test_explain_reports_value_and_origin(
    files: tuple[FleetSource, ...], path: str, value: object, origin: str
) -> None:
    [(_, actual_value, actual_origin)] = explained_rows(files, f"lab.{path}")
    assert (actual_value, actual_origin) == (value, origin)


def test_path_without_region_lists_value_of_every_region(files: tuple[FleetSource, ...]) -> None:
    assert [row[:2] for row in explained_rows(files, "lab api.minReplicas")] == [
        ("regions.us-east-1.api.minReplicas", 20),
        ("regions.eu-west-1.api.minReplicas", 4),
    ]


def test_path_of_mapping_lists_all_nested_settings(files: tuple[FleetSource, ...]) -> None:
    assert [row[0] for row in explained_rows(files, "lab.us-east-1.dwcp.acp")] == [
        f"regions.us-east-1.dwcp.acp.{key}" for key in ("nodes", "quorumSize", "consensusEngine")
    ]
    assert {row[0] for row in explained_rows(files, "lab")} <= {row[0] for row in explained_rows(files, "")}


@pytest.mark.parametrize(
    ("path", "message"),
    [
        ("lba", "unknown name lba; did you mean lab? available: lab"),
        (
            "lab.us-east-1.dwcp.acp.node",
            "unknown name node under lab.regions.us-east-1.dwcp.acp; did you mean nodes? "
            "available: nodes, quorumSize, consensusEngine",
        ),
        ("lab.version.x", "unknown name x under lab.version, which is a single value and has no keys"),
    ],
)
def test_unknown_path_error_suggests_closest_name(
    files: tuple[FleetSource, ...], path: str, message: str
) -> None:
    with pytest.raises(UnknownPathError) as error:
        explain(files, path)
    assert str(error.value) == message


def test_rows_render_as_aligned_text_and_as_json(files: tuple[FleetSource, ...]) -> None:
    rows = explain(files, "lab.us-east-1.api.resources.limits")
    assert render_rows(rows).split("\n") == [
        "lab.regions.us-east-1.api.resources.limits.cpu     -  default",
        "lab.regions.us-east-1.api.resources.limits.memory  -  default: the memory request",
    ]
    default = "the memory request"
    assert rows[1].to_json()["origin"] == {"kind": "default", "detail": default, "words": default}
    assert [row.to_json() for row in explain(files, "lab.version")] == [
        {
            "path": "lab.version",
            "value": "3.0.0",
            "origin": {"kind": "file", "file": "fleet/lab.yaml", "line": 2, "column": 10},
        }
    ]
