import pytest

from charts_py.fleet.read import read_fleet
from charts_py.hub.application import LiveApplication
from charts_py.hub.diagnosis.inspector import context_of, inspection_deadline
from tests.fakes.live_applications import region

FLEET = """\
environment: lab
version: 3.7.0
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
defaults: {federation: {karmada: karmada}}
regions: [{name: west, context: lab-west}, {name: east}]
"""


@pytest.mark.parametrize(
    ("name", "part", "expected"),
    [("west", "core", "lab-west"), ("west", "federation", None), ("north", "core", None)],
)
def test_only_applications_in_the_cluster_of_a_known_region_have_a_context(tmp_path, name, part, expected):
    (tmp_path / "lab.yaml").write_text(FLEET)
    manifest = region(name, part=part) | {"spec": {"destination": {"name": "remote"}}}
    assert context_of(LiveApplication(manifest=manifest), read_fleet(tmp_path), "hub") == expected


@pytest.mark.parametrize(
    ("now", "login", "expected"), [(0.4, 0.1, 2), (1.5, 0.1, 2.2), (3, 1, 6), (40, 30, 45)]
)
def test_only_a_slow_login_extends_the_wait_for_regions(now, login, expected):
    assert inspection_deadline(started=0, now=now, login_seconds=login) == pytest.approx(expected)
