"""A cluster can be newer than NovaCron's schemas, or unsupported by its add-ons."""

import pytest

from charts_py.contract.schema.patterns import KUBERNETES
from charts_py.contract.schema.setting import matches
from charts_py.contract.third_party import DEFAULT_KUBERNETES, KUBERNETES_VERSIONS, minor_number
from tests.in_process_cli import novacron
from tests.repository import Repository

FLEET = """\
environment: lab
version: 3.7.0
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git", kubernetes: "1.90"}
regions:
  - {name: one, kubernetes: 1.90}
"""


def test_accepted_versions_begin_with_the_oldest_schemas():
    assert matches(KUBERNETES, KUBERNETES_VERSIONS[0])
    assert not matches(KUBERNETES, f"1.{minor_number(KUBERNETES_VERSIONS[0]) - 1}")
    assert DEFAULT_KUBERNETES in KUBERNETES_VERSIONS


@pytest.mark.slow
def test_newer_version_synthesizes_and_validates_with_a_warning(tmp_path):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(FLEET)
    for command in (["synth"], ["validate", "generated/lab/one", "--kubernetes", "1.90"]):
        result = novacron(Repository(root=tmp_path), *command)
        assert result.returncode == 0, result.stdout + result.stderr
        assert f"Kubernetes 1.90 and uses those of {KUBERNETES_VERSIONS[-1]}" in result.stdout + result.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kubernetes", "add_on", "expected"),
    [
        ("1.37", "version: 1.21.1", "1.37: certManager 1.21 needs 1.33 to 1.36."),
        ("1.36", "version: 1.20.0", "1.36: certManager 1.20 needs 1.32 to 1.35."),
        ("1.90", "", "1.90: certManager"),
        ("1.36", "version: 1.21.1", None),
        ("1.37", "version: 1.99.0", None),
        ("1.37", "managed: false", None),
    ],
)
def test_synth_warns_once_about_add_ons_that_do_not_support_the_version(
    tmp_path, kubernetes, add_on, expected
):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(
        "environment: lab\nruntime: false\nregions: [{name: one}, {name: two}]\n"
        f"defaults: {{kubernetes: '{kubernetes}', addOns: {{certManager: {{{add_on}}}}}}}\n"
        "argocd: {mode: hub, repoURL: 'https://git.example.com/fleet.git'}\n"
    )
    result = novacron(Repository(root=tmp_path), "synth")
    output = " ".join((result.stdout + result.stderr).split())
    assert result.returncode == 0, output
    assert output.count("add-ons do not support") == (1 if expected else 0)
    if expected:
        assert (
            f"lab.yaml:4:24: defaults.kubernetes: some add-ons do not support Kubernetes {expected}" in output
        )
