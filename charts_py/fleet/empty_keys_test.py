import pytest

from charts_py.fleet.empty_keys import empty_key_warnings
from charts_py.fleet.read import read_sources

FLEET = """\
environment: lab
version: 3.6.0
images: {registry: registry.example.com}
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
defaults:
  api: {minReplicas: 20, resources: {limits: {memory: 1Gi}}}
  labels: {team: shop}
  values: {shop: {replicas: 2}}
regions:
  - name: east
"""


def warnings(tmp_path, keys, value):
    lines = [f"{'  ' * depth}{key}:" for depth, key in enumerate(keys.split("."), start=2)]
    (tmp_path / "lab.yaml").write_text(FLEET + "\n".join(lines) + f" {value}\n")
    return list(empty_key_warnings(read_sources(tmp_path)))


@pytest.mark.parametrize(
    ("keys", "consequence"),
    [
        ("api", "discards defaults.api in this region"),
        ("api.minReplicas", "discards defaults.api.minReplicas"),
        ("api.resources.limits", "discards defaults.api.resources.limits"),
        ("labels.team", "discards defaults.labels.team"),
        ("values.shop", "discards defaults.values.shop"),
        ("images.registry", "discards images.registry"),
        ("addOns.argoRollouts", "does not list argoRollouts"),
        ("postgresql", "leaves postgresql disabled"),
        ("patches.Deployment/novacron-api.spec.strategy", "removes the field"),
        ("addOns.metricsServer.values.metrics-server.resources", "discards the values that the chart"),
    ],
)
def test_empty_key_gets_a_warning_and_a_written_null_does_not(tmp_path, keys, consequence):
    (warning,) = warnings(tmp_path, keys, "# a: b")
    assert consequence in warning.message
    assert warning.location.line == 11 + keys.count(".")
    assert not warnings(tmp_path, keys, "null")


@pytest.mark.parametrize("keys", ["consensus", "api.host", "annotations", "images"])
def test_empty_key_that_discards_nothing_gets_no_warning(tmp_path, keys):
    assert not warnings(tmp_path, keys, "")
