import pytest

from charts_py.hub.application import LiveApplication
from charts_py.hub.events import Health, health_timeline

RECOVERED = "Updated health status: Progressing -> Healthy"


def at(seconds):
    return f"2030-01-01T10:00:{seconds:02}Z"


def event(seconds, message, *, reason="ResourceUpdated", component="argocd-application-controller"):
    return {
        "firstTimestamp": at(seconds),
        "message": message,
        "reason": reason,
        "source": {"component": component},
    }


def latest(healthy_since, *events):
    status = {"health": {"status": "Healthy", "lastTransitionTime": at(healthy_since)}}
    return health_timeline(LiveApplication(manifest={"status": status}), [event(0, RECOVERED), *events])[-1]


def test_event_that_is_repeated_at_once_is_one_change():
    assert latest(1, event(1, RECOVERED)) == Health(status="Healthy", since=at(0))


@pytest.mark.parametrize("events", [[event(50, RECOVERED)], []], ids=["event", "status"])
def test_later_change_to_the_same_health_reveals_missing_events(events):
    assert latest(50, *events) == Health(status="Healthy", since=at(50))


def test_unreadable_event_of_the_controller_makes_the_health_unknown():
    assert latest(0, event(30, "Now degraded", reason="HealthChanged")) == Health(
        status="Unknown", since=at(30)
    )


def test_events_about_syncs_and_of_other_programs_keep_the_health():
    events = (
        event(20, "Updated sync status: OutOfSync -> Synced"),
        event(30, "Sync operation to 1234 succeeded", reason="OperationCompleted"),
        event(40, "admin updated application spec", component="argocd-server"),
    )
    assert latest(0, *events) == Health(status="Healthy", since=at(0))
