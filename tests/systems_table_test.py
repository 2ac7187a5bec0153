"""Each snippet in the systems table of `docs/guides/fleet-configuration.md` works in a new fleet file."""

import re

import pytest

from charts_py.resources.region_layers import PARTS
from tests.in_process_cli import ended
from tests.repository import ROOT, Repository

ROWS = re.findall(
    r"^\| ([^|]+) \| (`[^|]+`) \| `([^`]+)` \|$",
    (ROOT / "docs/guides/fleet-configuration.md").read_text(),
    re.MULTILINE,
)
OTHER = """\
  - name: us-east-1
    network: {dwcpEndpoint: "dwcp.us-east-1.example.com:8888"}
    security: {certificates: cert-manager, issuer: {name: novacron-ca}}
"""
"""A second region, where a row names one."""


def test_production_shows_the_objects_of_each_component_that_the_page_lists():
    listed = {f"{part}/{name}" for part, found in PARTS.items() for name, each in found.items() if each.what}
    folders = (ROOT / "generated/production").glob("*/*/*")
    there = {f"{folder.parent.name}/{folder.name}" for folder in folders if folder.is_dir()}
    assert there - listed == set(), "say in resources/parts.py what these components are"
    assert listed - there == set(), "turn these on in fleet/production.yaml"


@pytest.fixture(scope="module")
def trees(tmp_path_factory):
    """What a fleet file of `novacron init` makes as it is, as `plain`, and with the lines of each row."""
    new = Repository(root=tmp_path_factory.mktemp("fleet"))
    ended(new, "init", "--environment", "plain", "--region", "eu-west-1")
    plain = (new.root / "fleet/plain.yaml").read_text()
    for number, (_, lines, _) in enumerate(ROWS):
        # One Argo CD knows a cluster by its name.
        text = (
            f"{plain.replace('environment: plain', f'environment: row-{number}')}    cluster: of-{number}\n"
        )
        below, above = [], []
        for line in re.findall("`([^`]+)`", lines):
            (above if line.startswith("argocd:") else below).append(line)
        text += "".join(f"    {line}\n" for line in below)
        if "to: us-east-1" in lines:
            text += f"{OTHER}    cluster: other-{number}\n"
        text += "".join(f"{line}\n" for line in above)
        (new.root / f"fleet/row-{number}.yaml").write_text(text)
    ended(new, "synth")
    return new.published()


def of(trees, environment, place):
    """The files at a place of the table, without the line that says which fleet file they are of."""
    folder = place if place.startswith("argocd/") else f"generated/{environment}/eu-west-1/{place}"
    return {
        path.replace(environment, ""): content.partition(b"\n")[2].replace(environment.encode(), b"")
        for path, content in trees.items()
        if path.startswith(f"{folder}/") and environment in path
    }


@pytest.mark.parametrize(("number", "row"), [*enumerate(ROWS)], ids=[lines for _, lines, _ in ROWS])
def test_the_lines_of_a_system_turn_it_on_where_they_are_pasted(trees, number, row):
    system, lines, place = row
    made = of(trees, f"row-{number}", place)
    assert made, f"{lines} makes nothing in {place}"
    assert made != of(trees, "plain", place), f"{lines} doesn't bring {system}"
