from datetime import datetime

import pytest

from charts_py.contract import labels
from charts_py.hub.closed_periods import freeze_lines, with_sync_window
from tests.fakes.live_applications import LATER, NEW, OLD, parent, region, rollout

FROZEN = {labels.FREEZES: "new-year,2029-12-31 18:00,2030-01-02 08:00,Europe/Berlin"}
UNTIL = "frozen by new-year until 2030-01-02 08:00 (Europe/Berlin)"
NIGHT = {"kind": "deny", "schedule": "0 22 * * *", "duration": "8h", "applications": ["west"]}
BLOCKED = {"operationState": {"phase": "Running", "message": "Sync operation blocked by sync window"}}


def test_freeze_is_reported_although_the_region_lacks_the_commit_that_added_it():
    result = rollout(parent(NEW, "west"), region("west", OLD), generated=[region("west", annotations=FROZEN)])
    assert (result.obstacle.application, result.obstacle.reason) == ("west", f"it is {UNTIL}")


def test_frozen_environment_is_reported_once_even_if_nothing_waits():
    result = rollout(parent(), region("west"), generated=[region("west", annotations=FROZEN)])
    assert result.obstacle is None
    assert freeze_lines([result, result]) == [f"lab is {UNTIL}. Only overrides pass."]


def reason(window, **status):
    west = region("west", **status)
    west["spec"] |= {"project": "shop", "syncPolicy": {"automated": {}}}
    projects = {"shop": {"spec": {"syncWindows": [window]}}}
    return with_sync_window(rollout(west), projects.get, datetime.fromisoformat(LATER)).obstacle.reason


@pytest.mark.parametrize("status", [{"sync": {"status": "OutOfSync"}}, BLOCKED])
def test_closed_sync_window_is_named_with_its_end(status):
    assert reason(NIGHT, **status) == (
        "a sync window of the AppProject shop stops its sync until 2030-01-01T06:00:00Z: "
        'deny "0 22 * * *" for 8h'
    )


def test_sync_window_hides_no_other_obstacle():
    assert "Degraded" in reason(NIGHT, health={"status": "Degraded"})
    assert "no sync has started" in reason({**NIGHT, "duration": "1h"}, sync={"status": "OutOfSync"})
    assert "cannot evaluate" in reason({**NIGHT, "schedule": "nightly"}, sync={"status": "OutOfSync"})
