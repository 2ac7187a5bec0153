from datetime import datetime

import pytest

from charts_py.contract import labels
from charts_py.hub.report import to_json, waiting_lines
from tests.fakes.live_applications import EARLIER, LATER, region, rollout

REFUSED = "dial tcp 192.0.2.1:443: connect: connection refused"


def failed(message):
    condition = {"type": "ComparisonError", "message": message, "lastTransitionTime": EARLIER}
    return region("other", part="app", conditions=[condition])


def test_cached_health_is_unknown_after_a_failed_comparison():
    assert rollout(failed("Unauthorized")).regions[0].health == "Unknown"
    assert rollout(region("west", sync={"status": "Unknown"})).regions[0].health == "Unknown"


@pytest.mark.parametrize(("requested_at", "health"), [(EARLIER, "Unknown"), (LATER, "Healthy")])
def test_region_whose_refresh_hangs_is_not_healthy(requested_at, health):
    west = region("west", annotations={labels.REFRESH: "normal"})
    fields = {"f:metadata": {"f:annotations": {f"f:{labels.REFRESH}": {}}}}
    west["metadata"]["managedFields"] = [{"time": requested_at, "fieldsV1": fields}]
    result = rollout(west)
    assert result.regions[0].health == health
    assert bool(result.obstacle) == (health == "Unknown")


@pytest.mark.parametrize(
    ("message", "health"),
    [
        (f"Failed to compare desired state to live state: {REFUSED}", "Unknown"),
        (f"Failed to compare desired state to live state: failed calling webhook: {REFUSED}", "Healthy"),
        (f"Failed to load target state: failed to list refs: {REFUSED}", "Healthy"),
    ],
)
def test_connection_error_of_one_layer_applies_to_its_cluster_until_a_later_sync(message, health):
    east = region("east")
    east["spec"]["destination"] = {"name": "another-cluster"}
    synced = region("synced", reconciledAt=LATER, operationState={"phase": "Succeeded", "finishedAt": LATER})
    result = rollout(failed(message), region("west"), synced, east)
    assert [each.health for each in result.regions] == [health, "Healthy", "Healthy"]
    assert result.obstacle is None


@pytest.mark.parametrize("cause", [REFUSED, "dial tcp 192.0.2.1:443: i/o timeout"])
def test_text_leads_with_the_connection_error_and_json_keeps_the_message(cause):
    message = f'Failed to compare desired state to live state: Patch "https://192.0.2.1/apis": {cause}'
    result = rollout(failed(message))
    (line,) = waiting_lines([result])
    assert line.endswith(f"since {EARLIER}: Argo CD could not reach the cluster: {cause}")
    assert to_json(result, datetime.fromisoformat(LATER))["waiting_for"]["reason"] == message
    assert waiting_lines([result], full_errors=True)[0].endswith(message)


def test_text_keeps_the_message_about_an_unreachable_webhook():
    message = f"Failed to compare desired state to live state: failed calling webhook: {REFUSED}"
    assert waiting_lines([rollout(failed(message))])[0].endswith(message)
