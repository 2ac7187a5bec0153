"""Run the health checks for Applications and NovaCron's custom resources in Argo CD's Lua interpreter."""

import json
import subprocess
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import yaml

from charts_py.contract import labels, names
from charts_py.resources.argocd import health as checks
from charts_py.resources.argocd import install
from tests.repository import ROOT

pytestmark = pytest.mark.validator

OLD, NEW = "1" * 40, "2" * 40
SLOW_AFTER_SECONDS = 180
LABELS = {labels.ENVIRONMENT: "lab", labels.PART: "app", labels.REGION: "east"}
CUSTOM_CHECK = "hs = {}\r\nhs.status = obj.status.health.status\r\nreturn hs -- as reported"


def health(script: str, **resource: Any) -> dict[str, str]:
    request = json.dumps({"script": script, "objects": [resource]})
    process = subprocess.run(
        [ROOT / ".novacron/bin/lua-health"], input=request, capture_output=True, text=True
    )
    assert process.returncode == 0, process.stderr
    (result,) = json.loads(process.stdout)
    return dict(result)


def region(observed: int | None = 2, **conditions: str) -> dict[str, str]:
    """Return the health of a region at generation 2. `conditions` maps condition types to their status."""
    status = {
        "observedGeneration": observed,
        "conditions": [
            {"type": kind, "status": value, "message": f"{kind} is {value}"}
            for kind, value in conditions.items()
        ],
    }
    return health(checks.script("runtime"), metadata={"generation": 2}, status=status)


@pytest.mark.parametrize(
    ("conditions", "expected"),
    [
        ({"Ready": "True", "Progressing": "False", "Degraded": "False"}, ("Healthy", "Ready is True")),
        ({"Ready": "False", "Progressing": "True", "Degraded": "True"}, ("Degraded", "Degraded is True")),
        (
            {"Ready": "False", "Progressing": "True", "Degraded": "False"},
            ("Progressing", "Progressing is True"),
        ),
    ],
    ids=["ready", "degraded while progressing", "progressing"],
)
def test_region_health_follows_the_operator_conditions(conditions, expected):
    result = region(**conditions)
    assert (result["status"], result["message"]) == expected


def test_region_is_progressing_until_the_operator_observes_its_generation() -> None:
    assert region(observed=1, Ready="True")["status"] == "Progressing"
    result = health(checks.script("runtime"), metadata={"generation": 1})
    assert result == {"status": "Progressing", "message": "Waiting for the operator"}


def report(
    *,
    target=NEW,
    compared=NEW,
    sync="Synced",
    app_health="Healthy",
    phase="Succeeded",
    since=0,
    errors=None,
    state=None,
    metadata=None,
    custom_check=None,
    has_mutating_policies=True,
    **fields,
):
    """Return the health of an Application that has been in this state for `since` seconds.

    `phase` and `state` describe its last sync, and `errors` has its conditions.
    """
    started_at = (datetime.now(UTC) - timedelta(seconds=since)).strftime("%Y-%m-%dT%H:%M:%SZ")
    operation = {"phase": phase, "startedAt": started_at, "syncResult": {"revision": compared}}
    if phase != "Running":
        operation["finishedAt"] = started_at
    source = {"targetRevision": "main" if target == "main" else compared}
    status = {
        "health": {"status": app_health, "lastTransitionTime": started_at},
        "sync": {"status": sync, "revision": compared, "comparedTo": {"source": source}},
        "operationState": operation | (state or {}),
        "conditions": [{"type": kind, "message": message} for kind, message in (errors or {}).items()],
    }
    spec = {"source": {"targetRevision": target}}
    metadata = {"name": "shop", "labels": LABELS, **(metadata or {})}
    return health(
        checks.application_script(custom_check, has_mutating_policies=has_mutating_policies),
        metadata=metadata,
        spec=spec,
        status=status,
        **fields,
    )


def application(**state):
    return report(**state)["status"]


@pytest.mark.parametrize(
    "state",
    [
        {"sync": "Unknown", "errors": {"ComparisonError": "denied"}},
        {"sync": "Unknown", "compared": OLD, "errors": {"InvalidSpecError": "denied"}},
        {"phase": "Running", "state": {"finishedAt": "2020-01-01T00:00:00Z", "message": "denied"}},
        {"phase": "Failed", "state": {"message": "denied"}},
    ],
)
def test_failure_is_reported_immediately_with_its_region_and_reason(state):
    assert report(**state) == {"status": "Degraded", "message": "east: denied"}


def test_failure_of_an_earlier_commit_does_not_count_against_its_fix():
    assert application(compared=OLD, sync="Unknown", errors={"ComparisonError": "denied"}) == "Progressing"
    assert application(phase="Failed", state={"syncResult": {"revision": OLD}}) == "Healthy"


@pytest.mark.parametrize(
    ("annotations", "seconds", "expected"),
    [
        ({labels.SOAK: "600s", labels.REFRESH: "normal"}, 0, "Progressing"),
        ({labels.SOAK: "600s", labels.REFRESH: "normal"}, 21, "Healthy"),
        ({labels.SOAK: "600s"}, 0, "Healthy"),
        ({labels.REFRESH: "normal"}, 0, "Healthy"),
    ],
    ids=["pending", "left to the policy", "finished", "no soak"],
)
def test_next_wave_waits_briefly_for_the_refresh_of_a_soaking_region(annotations, seconds, expected):
    requested_at = datetime.now(UTC) - timedelta(seconds=seconds)
    owners = [{"operation": "Apply", "time": f"{requested_at:%Y-%m-%dT%H:%M:%SZ}"}]
    assert application(since=3600, metadata={"annotations": annotations, "managedFields": owners}) == expected


def test_add_on_holds_later_regions_until_its_new_version_is_applied():
    add_on = {"target": "2.0.0", "metadata": {"labels": {**LABELS, labels.PART: "add-ons"}}}
    assert application(**add_on, compared="1.0.0") == "Progressing"
    assert application(**add_on, compared="2.0.0", sync="OutOfSync") == "Progressing"
    assert application(**add_on, compared="2.0.0") == "Healthy"


def test_application_is_healthy_only_when_its_target_revision_is_running() -> None:
    assert application() == "Healthy"
    assert application(app_health="Progressing") == "Progressing"
    assert application(compared=OLD) == "Progressing"
    assert application(phase="Running") == "Progressing"


@pytest.mark.parametrize(("phase", "expected"), [("Running", "Progressing"), ("Failed", "Degraded")])
def test_out_of_sync_application_is_degraded_only_after_its_sync_has_failed(
    phase: str, expected: str
) -> None:
    assert application(sync="OutOfSync", phase=phase) == expected


@pytest.mark.parametrize("zone", ["UTC", "Asia/Kolkata", "America/Lima"])
@pytest.mark.parametrize("slow", [{"app_health": "Progressing"}, {"phase": "Running"}])
def test_application_that_progresses_too_long_is_degraded_in_any_time_zone(monkeypatch, slow, zone):
    monkeypatch.setenv("TZ", zone)
    assert application(**slow, since=SLOW_AFTER_SECONDS - 30) == "Progressing"
    assert application(**slow, since=SLOW_AFTER_SECONDS + 30) == "Degraded"
    assert application(since=SLOW_AFTER_SECONDS + 30) == "Healthy"


@pytest.mark.parametrize(
    ("operation", "expected"), [({}, "Degraded"), ({"operation": {"sync": {}}}, "Progressing")]
)
def test_application_that_starts_no_sync_lets_the_rollout_check_for_a_newer_commit(operation, expected):
    assert application(sync="OutOfSync", since=3600, **operation) == expected


@pytest.mark.parametrize("state", ["Progressing", "Suspended"])
def test_wait_ends_within_a_minute_on_a_hub_without_mutating_policies(state):
    assert application(app_health=state, since=40) == state
    assert application(app_health=state, since=40, has_mutating_policies=False) == "Degraded"


@pytest.mark.parametrize(("year", "expected"), [(2020, "Degraded"), (2999, "Progressing")])
def test_wait_for_a_comparison_counts_from_the_last_apply(year, expected):
    metadata = {"managedFields": [{"operation": "Apply", "time": f"{year}-01-01T00:00:00Z"}]}
    assert application(compared=OLD, metadata=metadata) == expected


def test_overridden_region_holds_up_no_wave():
    assert application(app_health="Degraded", metadata={"annotations": {labels.OVERRIDE: NEW}}) == "Healthy"


def test_application_that_tracks_a_branch_keeps_the_health_of_its_resources() -> None:
    assert application(target="main", sync="OutOfSync") == "Healthy"


@pytest.mark.parametrize(
    ("awaited", "sync", "app_health", "since", "expected"),
    [
        ("false", "OutOfSync", "Degraded", 0, "Healthy"),
        ("true", "Synced", "Healthy", 0, "Healthy"),
        ("true", "OutOfSync", "Healthy", 0, "Progressing"),
        ("true", "Synced", "Progressing", 0, "Progressing"),
        ("true", "Synced", "Progressing", SLOW_AFTER_SECONDS + 30, "Degraded"),
    ],
)
def test_chart_holds_up_a_wave_only_while_another_chart_waits_for_it(
    awaited, sync, app_health, since, expected
):
    metadata = {"annotations": {labels.AWAITED: awaited}}
    assert (
        application(target="main", metadata=metadata, sync=sync, app_health=app_health, since=since)
        == expected
    )


@pytest.mark.parametrize(
    ("resource", "expected"),
    [
        ({}, "Progressing"),
        ({"status": {"readyLeaderReplicas": 0}}, "Progressing"),
        ({"status": {"state": "Initializing"}}, "Progressing"),
        ({"status": {"state": "Failed"}}, "Degraded"),
        ({"status": {"state": "Ready"}}, "Healthy"),
    ],
)
def test_redis_is_healthy_only_when_its_operator_reports_ready(resource, expected):
    settings = yaml.safe_load((ROOT / "argocd" / install.SETTINGS_FILE).read_text())
    script = settings["data"][checks.REDIS_KEY]
    ours = {"namespace": names.NAMESPACE, "name": names.REDIS}
    assert health(script, metadata=ours, **resource)["status"] == expected
    for other in (ours | {"namespace": "shop"}, ours | {"name": "sessions"}):
        assert health(script, metadata=other, **resource) == {"status": "Healthy", "message": "Not assessed"}


def test_failed_sync_with_hooks_holds_later_regions_after_an_unrelated_commit():
    metadata = {"annotations": {labels.HAS_HOOKS: "true"}}
    result = report(phase="Failed", state={"syncResult": {"revision": OLD}}, metadata=metadata)
    assert result["status"] == "Degraded"
    assert "argocd app sync shop" in result["message"]


@pytest.mark.parametrize("own_labels", [None, {labels.REGION: "east"}, {labels.PART: "core"}])
def test_other_applications_are_healthy_unless_the_custom_check_objects(own_labels):
    other = {"metadata": {"labels": own_labels}, "sync": "OutOfSync", "app_health": "Missing"}
    assert application(**other) == "Healthy"
    assert application(**other, custom_check=CUSTOM_CHECK) == "Missing"


def test_custom_check_does_not_judge_a_region():
    assert application(compared=OLD, custom_check=CUSTOM_CHECK) == "Progressing"
