"""Each snippet in the systems table of `docs/reference/features.md` works in a new fleet file."""

import re

import pytest

from charts_py.resources.region_layers import LAYERS
from tests.in_process_cli import novacron_output
from tests.repository import ROOT, Repository

ROWS = re.findall(
    r"^\| ([^|]+) \| (`[^|]+`) \| `([^`]+)` \|$",
    (ROOT / "docs/reference/features.md").read_text(),
    re.MULTILINE,
)
SECOND_REGION = """\
  - name: us-east-1
    network: {dwcpEndpoint: "dwcp.us-east-1.example.com:8888"}
    security: {certificates: cert-manager, issuer: {name: novacron-ca}}
"""
"""A second region, for the rows that refer to one."""


def test_production_enables_exactly_the_documented_components():
    listed = {
        f"{layer}/{name}"
        for layer, components in LAYERS.items()
        for name, each in components.items()
        if each.description
    }
    directories = (ROOT / "generated/production").glob("*/*/*")
    present = {f"{directory.parent.name}/{directory.name}" for directory in directories if directory.is_dir()}
    assert present - listed == set(), "say in resources/region_layers.py what these components are"
    assert listed - present == set(), "turn these on in fleet/production.yaml"


@pytest.fixture(scope="module")
def trees(tmp_path_factory):
    """The manifests of the unmodified starter fleet file, as `plain`, and of one variant for each row."""
    repository = Repository(root=tmp_path_factory.mktemp("fleet"))
    novacron_output(repository, "init", "--environment", "plain", "--region", "eu-west-1")
    plain = (repository.root / "fleet/plain.yaml").read_text()
    for number, (_, lines, _) in enumerate(ROWS):
        # Argo CD identifies clusters by name, so each variant needs its own.
        text = (
            f"{plain.replace('environment: plain', f'environment: row-{number}')}    cluster: of-{number}\n"
        )
        region_lines, top_level_lines = [], []
        for line in re.findall("`([^`]+)`", lines):
            (top_level_lines if line.startswith("argocd:") else region_lines).append(line)
        text += "".join(f"    {line}\n" for line in region_lines)
        if "to: us-east-1" in lines:
            text += f"{SECOND_REGION}    cluster: other-{number}\n"
        text += "".join(f"{line}\n" for line in top_level_lines)
        (repository.root / f"fleet/row-{number}.yaml").write_text(text)
    novacron_output(repository, "synth")
    return repository.generated_files()


def files_under(trees, environment, path_prefix):
    """Return the files under a path from the table, without the header that names their fleet file."""
    directory = (
        path_prefix
        if path_prefix.startswith("argocd/")
        else f"generated/{environment}/eu-west-1/{path_prefix}"
    )
    return {
        path.replace(environment, ""): content.partition(b"\n")[2].replace(environment.encode(), b"")
        for path, content in trees.items()
        if path.startswith(f"{directory}/") and environment in path
    }


@pytest.mark.slow
@pytest.mark.parametrize(("number", "row"), [*enumerate(ROWS)], ids=[lines for _, lines, _ in ROWS])
def test_pasted_snippet_enables_its_system(trees, number, row):
    system, lines, path_prefix = row
    generated = files_under(trees, f"row-{number}", path_prefix)
    assert generated, f"{lines} generates nothing in {path_prefix}"
    assert generated != files_under(trees, "plain", path_prefix), f"{lines} does not enable {system}"
