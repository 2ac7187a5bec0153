"""Argo CD evaluates the trigger for a stuck rollout, and Prometheus' engine evaluates the alert."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from charts_py.contract import labels
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.freeze import Freeze
from charts_py.resources.argocd import stuck_rollouts
from charts_py.resources.argocd.freeze_alerts import frozen_applications
from tests.harness.json_server import JsonServer
from tests.harness.toolchain import BINARIES
from tests.repository import run_program

REGION = {"labels": {labels.REGION: "west"}}
LOST = {**REGION, "annotations": {labels.IGNORE_HEALTH: "true"}}
PARENT = {}


def ago(minutes):
    return f"{datetime.now(UTC) - timedelta(minutes=minutes):%Y-%m-%dT%H:%M:%SZ}"


def health(state, minutes):
    return {"health": {"status": state, "lastTransitionTime": ago(minutes)}}


def error(minutes):
    return {"conditions": [{"type": "ComparisonError", "lastTransitionTime": ago(minutes)}]}


def syncing(minutes, **fields):
    return {"operationState": {"phase": "Running", "startedAt": ago(minutes), **fields}}


def rejected(message):
    return syncing(
        90, retryCount=90, syncResult={"resources": [{"status": "SyncFailed", "message": message}]}
    )


def failed(sync):
    return {**syncing(9, phase="Failed", finishedAt=ago(6)), "sync": {"status": sync}}


def overridden(hours):
    fields = {"f:metadata": {"f:annotations": {f"f:{labels.OVERRIDE}": {}}}}
    owners = [{"time": ago(60 * hours), "fieldsV1": fields}, {"time": ago(9000), "fieldsV1": {"f:spec": {}}}]
    return {**REGION, "annotations": {labels.OVERRIDE: "1" * 40}, "managedFields": owners}


@pytest.mark.long(seconds=1)
@pytest.mark.parametrize(
    ("metadata", "status", "fires"),
    [
        pytest.param(REGION, lambda: None, False, id="new Application"),
        pytest.param(REGION, lambda: health("Progressing", 20) | syncing(20), False, id="canary"),
        pytest.param(
            PARENT, lambda: health("Degraded", 90) | syncing(90, retryCount=9), False, id="canaries"
        ),
        pytest.param(REGION, lambda: health("Healthy", 90), False, id="soaking region"),
        pytest.param(PARENT, lambda: rejected("'novacron-region-order-argocd' denied"), False, id="soak"),
        pytest.param(PARENT, lambda: rejected("'novacron-freezes-argocd' denied"), False, id="freeze"),
        pytest.param(
            PARENT, lambda: rejected("'novacron-region-order.release-argocd' denied"), False, id="approval"
        ),
        pytest.param(REGION, lambda: error(1), False, id="brief error"),
        pytest.param(REGION, lambda: failed("Synced"), False, id="reverted failure"),
        pytest.param(LOST, lambda: error(90), False, id="lost region"),
        pytest.param(overridden(12), lambda: health("Healthy", 9000), False, id="recent override"),
        pytest.param(overridden(25), lambda: health("Healthy", 1), True, id="forgotten override"),
        pytest.param(REGION, lambda: error(6), True, id="rejected update"),
        pytest.param(REGION, lambda: syncing(2, retryCount=3), True, id="rejected new object"),
        pytest.param(REGION, lambda: syncing(31), True, id="endless sync"),
        pytest.param(REGION, lambda: health("Progressing", 31), True, id="never ready"),
        pytest.param(PARENT, lambda: failed("OutOfSync"), True, id="sync timeout"),
        pytest.param(PARENT, lambda: rejected("'company' denied"), True, id="rejected Application"),
    ],
)
def test_trigger_fires_only_for_a_stuck_rollout(metadata, status, fires, tmp_path):
    application = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "status": status()}
    (tmp_path / "app.yaml").write_text(json.dumps({**application, "metadata": {"name": "a", **metadata}}))
    (tmp_path / "settings.yaml").write_text(json.dumps(stuck_rollouts.notification_settings("default")))
    command = ("admin", "notifications", "trigger", "run", stuck_rollouts.TRIGGER, "app.yaml")

    # The command requires the address of a cluster, although it needs only these files.
    with JsonServer(lambda *_: None) as cluster:
        options = (
            "--config-map=settings.yaml",
            "--secret=:empty",
            f"--server=http://127.0.0.1:{cluster.port}",
        )
        result = run_program(BINARIES / "argocd", *command, *options, cwd=tmp_path, KUBECONFIG="/dev/null")

    assert (result.returncode, result.stderr) == (0, "")
    results = [line.split()[-1] for line in result.stdout.splitlines()[1:]]
    assert sorted(results) == ["false", "false", "true" if fires else "false"]


REGIONS = ("eu", "eu-west", "west", "north", "south")
"""With a soak of 30 minutes, a release may take four times 90 minutes to arrive in the last region."""


def application_name(name, team="shop"):
    return f"novacron-lab-app-{team}-rollout" if name == "rollout" else f"novacron-lab-{name}-app-{team}"


def info(name, sync="Synced", health="Healthy"):
    namespace = "argocd" if name == "rollout" else "shop"
    status = f'dest_server="{name}", sync_status="{sync}", health_status="{health}"'
    return f'argocd_app_info{{name="{application_name(name)}", dest_namespace="{namespace}", {status}}}'


def syncs(name, team="shop"):
    return f'argocd_app_sync_total{{name="{application_name(name, team)}", phase="Succeeded"}}'


HUB = ArgoCd(mode="hub", repo_url="https://git.example.com/fleet.git", soak="30m")
ALWAYS, RISING = "1+0x900", "1+1x900"
BEHIND = info("rollout", "OutOfSync")
CANARY_AND_SOAK = {
    BEHIND: ALWAYS,
    info("west", health="Progressing"): "1+0x10 stale",
    info("west"): f"_x11 {ALWAYS}",
    syncs("west"): ALWAYS,
}
BUSY_NEIGHBOR = {syncs("west", "billing"): RISING, syncs("rollout", "billing"): RISING}
CRASH_LOOP = {
    BEHIND: ALWAYS,
    syncs("west"): ALWAYS,
    info("west"): "1 stale _x4 " * 20,
    info("west", health="Progressing"): "stale 1+0x4 " * 20,
}
HEALTHY_REGIONS = {info(region): ALWAYS for region in REGIONS}
FREQUENT_MERGES = {**HEALTHY_REGIONS, BEHIND: ALWAYS, syncs("eu"): RISING, syncs("eu-west"): RISING}
SLOW_WAVES = {
    **HEALTHY_REGIONS,
    info("rollout"): f"1+0x399 stale _x339 {ALWAYS}",
    BEHIND: "_x400 1+0x339 stale",
    **{syncs(region): f"1+0x{400 + 85 * wave} 2+0x500" for wave, region in enumerate(REGIONS)},
}
ADD_ONS = {**HEALTHY_REGIONS, BEHIND.replace(application_name("rollout"), "novacron-add-ons"): ALWAYS}
UNHEALTHY = {
    info("west", health="Progressing"): "1+0x19 stale",
    info("west", health="Degraded"): f"_x20 {ALWAYS}",
}
OTHER_TEAM = {info("west"): ALWAYS, info("west", "Unknown").replace("novacron", "other"): ALWAYS}


@pytest.mark.validator
@pytest.mark.parametrize(
    ("series", "minute", "fires"),
    [
        pytest.param(CANARY_AND_SOAK, 75, False, id="canary and a restarted soak"),
        pytest.param(CANARY_AND_SOAK, 95, True, id="no progress after the soak"),
        pytest.param(CANARY_AND_SOAK | BUSY_NEIGHBOR, 95, True, id="no progress while others sync"),
        pytest.param(CRASH_LOOP | BUSY_NEIGHBOR, 95, True, id="intermittent crashes"),
        pytest.param(SLOW_WAVES, 800, False, id="many slow waves"),
        pytest.param(FREQUENT_MERGES, 385, False, id="frequent merges within the limit"),
        pytest.param(FREQUENT_MERGES | BUSY_NEIGHBOR, 395, True, id="starved by frequent merges"),
        pytest.param(FREQUENT_MERGES | {syncs("rollout"): RISING}, 500, False, id="merges that arrive"),
        pytest.param(ADD_ONS, 31, True, id="add-ons on an idle hub"),
        pytest.param(ADD_ONS | BUSY_NEIGHBOR, 395, True, id="add-ons while others sync"),
        pytest.param(UNHEALTHY, 29, False, id="slow region"),
        pytest.param(UNHEALTHY, 31, True, id="unhealthy in changing ways"),
        pytest.param({info("west", "Unknown"): ALWAYS}, 31, True, id="rejected update"),
        pytest.param({info("rollout", "Unknown"): ALWAYS}, 31, True, id="Git is unreachable"),
        pytest.param(OTHER_TEAM, 95, False, id="another team"),
        pytest.param({"up": ALWAYS}, 31, True, id="not scraped"),
    ],
)
def test_alert_fires_only_for_a_stuck_rollout(series, minute, fires, tmp_path):
    check_alert(stuck_rollouts.alert_rule("argocd", [HUB]), series, minute, fires, tmp_path)


@pytest.mark.validator
@pytest.mark.parametrize("day", ["Thu", "1970-01-01"])
@pytest.mark.parametrize(
    ("environment", "series", "minute", "fires"),
    [
        pytest.param("lab", {**HEALTHY_REGIONS, BEHIND: ALWAYS}, 625, False, id="frozen"),
        pytest.param("lab", {**HEALTHY_REGIONS, BEHIND: ALWAYS}, 635, True, id="no progress afterwards"),
        pytest.param("lab", FREQUENT_MERGES, 800, False, id="rolling out afterwards"),
        pytest.param("lab", UNHEALTHY, 31, True, id="unhealthy region"),
        pytest.param("other", {**HEALTHY_REGIONS, BEHIND: ALWAYS}, 31, True, id="another environment"),
    ],
)
def test_alert_ignores_the_time_that_a_rollout_spends_in_a_freeze(
    day, environment, series, minute, fires, tmp_path
):
    """The series start at 09:00 in Tokyo, and the freeze ends 600 minutes later."""
    freeze = Freeze(name="a", start=f"{day} 08:00", end=f"{day} 19:00", time_zone="Asia/Tokyo")
    fleet = [SimpleNamespace(name=environment, argocd=replace(HUB, freezes=(freeze,)))]
    rule = stuck_rollouts.alert_rule("argocd", [HUB], list(frozen_applications(fleet)))
    check_alert(rule, series, minute, fires, tmp_path)


WAITING = {
    **HEALTHY_REGIONS,
    info("rollout"): "1+0x19 stale",
    BEHIND: f"_x20 {ALWAYS}",
    syncs("eu"): "1+0x17 2+0x900",
    syncs("rollout"): "1+0x18 2+0x900",
}
"""One release finishes, and the next one waits from minute 20."""
ADMITTED = WAITING | {syncs("eu"): "1+0x17 2+0x380 3+0x400"}
"""The first region gets it at minute 400, and no other region follows."""
ONE_REGION = {series: values for series, values in ADMITTED.items() if series not in map(info, REGIONS[1:])}


@pytest.mark.validator
@pytest.mark.parametrize(
    ("environment", "gate", "series", "minute", "fires"),
    [
        pytest.param("lab", {"approval": True}, WAITING, 450, False, id="approval"),
        pytest.param("lab", {"after": "dev"}, WAITING | BUSY_NEIGHBOR, 450, False, id="earlier environment"),
        pytest.param("lab", {"approval": True}, ADMITTED | BUSY_NEIGHBOR, 485, False, id="soak afterwards"),
        pytest.param("lab", {"approval": True}, ADMITTED, 500, True, id="no progress afterwards"),
        pytest.param("lab", {"approval": True}, ONE_REGION, 500, False, id="self-heal of the only region"),
        pytest.param("lab", {"approval": True}, FREQUENT_MERGES, 420, True, id="starved"),
        pytest.param("lab", {"after": "dev"}, UNHEALTHY, 31, True, id="unhealthy region"),
        pytest.param("other", {"after": "lab"}, WAITING, 120, True, id="another environment"),
    ],
)
def test_alert_ignores_the_wait_before_the_first_wave(environment, gate, series, minute, fires, tmp_path):
    fleet = [SimpleNamespace(name=environment, argocd=replace(HUB, **gate))]
    rule = stuck_rollouts.alert_rule("argocd", [HUB], gated=stuck_rollouts.gated_applications(fleet))
    check_alert(rule, series, minute, fires, tmp_path)


def check_alert(rule, series, minute, fires, tmp_path):
    rules = tmp_path / "rules.json"
    rules.write_text(json.dumps(rule["spec"]))
    has_fired = {
        "expr": 'count(last_over_time(ALERTS{alertstate="firing"}[1d]))',
        "eval_time": f"{minute}m",
        "exp_samples": [{"labels": "{}", "value": 1}] if fires else [],
    }
    inputs = [{"series": name, "values": values} for name, values in series.items()]
    test = {"interval": "1m", "input_series": inputs, "promql_expr_test": [has_fired]}
    file = tmp_path / "test.json"
    file.write_text(json.dumps({"rule_files": [str(rules)], "evaluation_interval": "1m", "tests": [test]}))

    result = run_program(BINARIES / "alerts", "test", "rules", file)

    assert result.returncode == 0, result.stdout + result.stderr
