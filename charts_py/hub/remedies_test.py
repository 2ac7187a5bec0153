from contextlib import closing
from types import SimpleNamespace

import pytest

from charts_py.contract import labels
from charts_py.hub.application import LiveApplication
from charts_py.hub.diagnosis.inspector import Inspector
from charts_py.hub.remedies import outdated_branch
from charts_py.hub.report import waiting_lines
from tests.fakes.live_applications import parent, region, rollout

REFUSED = "Failed to load live state: dial tcp 192.0.2.1:443: connection refused"


@pytest.mark.parametrize(
    ("message", "cluster", "advice"),
    [
        (REFUSED, "in-cluster", "Run: kubectl --context 'my hub' get --raw /readyz"),
        (REFUSED, "unknown", "describe applications.argoproj.io west"),
        ("Failed to load target state: authentication required: ", "west", "repository Secret"),
    ],
)
def test_failed_comparison_is_followed_by_its_remedy(message, cluster, advice):
    west = region("west", conditions=[{"type": "ComparisonError", "message": message}])
    west["spec"]["destination"] = {"name": cluster}
    with closing(Inspector(SimpleNamespace(context="my hub"), [])) as inspector:
        heading, remedy = waiting_lines(inspector.poll([rollout(west)]))[0].splitlines()
    assert not heading.endswith(":")
    assert advice in remedy


def test_only_a_root_application_can_have_an_outdated_branch():
    live = parent("nope")
    application = LiveApplication(manifest=live, generated=parent("main"))
    assert outdated_branch(application) is None
    del live["metadata"]["labels"][labels.ENVIRONMENT]
    assert "tracks nope, but the fleet has main" in outdated_branch(application)
