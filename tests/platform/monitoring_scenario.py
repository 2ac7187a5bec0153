"""Follow the monitoring guide with a real Prometheus Operator, Prometheus and Alertmanager."""

from __future__ import annotations

import json
import re
import time
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.fleet.merge import deep_merge
from charts_py.resources.monitoring.alerts import ALERTS
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import responds_ok, wait_until
from tests.platform import guides, monitoring_metrics, monitoring_stack
from tests.platform.fleet import ENVIRONMENT, REGION
from tests.platform.monitoring_failures import (
    OUT_OF_MEMORY_POD,
    Webhook,
    broken_pods,
    etcd_partitioned,
    serving_webhook,
)
from tests.platform.monitoring_metrics import Prometheus
from tests.platform.platform import POLL_SECONDS, TIMEOUT_SECONDS, Platform, wait_for_pods

GUIDE: Final = "monitoring"
NAMESPACE: Final = names.MONITORING_NAMESPACE
PROMETHEUS: Final = Prometheus(f"http://{names.PROMETHEUS_SERVICE}.{NAMESPACE}:9090")
PAGERDUTY_KEY: Final = "test-integration-key"
QUORUM_LOST: Final = "NovaCronConsensusQuorumLost"

WATCHDOG: Final[Object] = {
    "apiVersion": "monitoring.coreos.com/v1",
    "kind": "PrometheusRule",
    "metadata": {"name": "watchdog", "namespace": NAMESPACE},
    "spec": {
        "groups": [
            {
                "name": "general.rules",
                "rules": [{"alert": "Watchdog", "expr": "vector(1)", "labels": {"severity": "none"}}],
            }
        ]
    },
}
"""The only alert of the chart that the guide's routes use."""

SETTLE_SECONDS: Final = 180
"""The limit for a wait that needs only a few scrapes and rule evaluations."""

_PRINT_REACHABLE: Final = """
import socket, sys
for address in sys.argv[1:]:
    host, port = address.split(":")
    with socket.socket() as connection:
        connection.settimeout(2)
        if connection.connect_ex((host, int(port))) == 0:
            print(address)
"""


def run_monitoring(platform: Platform, report: Report) -> None:
    report.real["Prometheus"] = "with its operator and kube-state-metrics, and Debian's Alertmanager"
    report.simulated[monitoring_stack.CHART] = "the chart's main objects, built from NovaCron's values"
    report.simulated["Slack, PagerDuty and the heartbeat service"] = "a webhook that records their requests"
    synced = "the monitoring guide's settings are synced"
    installed = "the Prometheus Operator starts Prometheus and Alertmanager"
    with serving_webhook() as webhook, ExitStack() as installation:
        report.step(synced, partial(_merge_settings, platform))
        if report.step(installed, partial(_install, platform, webhook, installation), needs=synced):
            _run_healthy_region(platform, report)
            _run_failures(platform, report, webhook)
            report.step("the heartbeat service gets repeated requests", partial(_check_heartbeat, webhook))


def _run_healthy_region(platform: Platform, report: Report) -> None:
    report.step("every target is up through the NetworkPolicies", partial(_check_targets, platform))
    report.step("Alertmanager's pod cannot reach those targets", partial(_check_other_pod, platform.kubectl))
    report.step("the healthy region has no critical alert", _check_no_critical_alert)
    report.step("the API and etcd serve requests", _use_region)


def _run_failures(platform: Platform, report: Report, webhook: Webhook) -> None:
    kubectl = platform.kubectl
    with ExitStack() as failures:
        if not report.step("etcd is partitioned, and pods fail", partial(_fail, platform, webhook, failures)):
            return
        report.step("the guide's test alert reaches Slack", partial(_check_test_alert, kubectl, webhook))
        report.step(
            "a pod that runs out of memory is reported in Slack, with a command that works",
            partial(_check_warning, platform, webhook),
        )
        report.step(
            "the loss of etcd's quorum opens a PagerDuty incident, with a command that works",
            partial(_check_page, platform, webhook),
        )
        # Several series exist only during these failures.
        report.step(
            "every metric in the alerts and dashboards exists, or is listed with a reason",
            partial(_check_metrics, kubectl),
        )
    report.step("every rule is evaluated, and the dashboards show data", partial(_check_queries, kubectl))
    report.step("the alert resolves when the partition ends", _check_resolved)


def with_guide_settings(fleet: Object) -> Object:
    """Return the content of a fleet file with every excerpt of the guide added."""
    enable = guides.settings(GUIDE, "monitoring: {prometheus: true}")
    (region_settings,) = enable.pop("regions")
    region_settings = deep_merge(region_settings, guides.settings(GUIDE, "prices:"))
    fleet = deep_merge(deep_merge(fleet, enable), guides.settings(GUIDE, "pagerduty_configs"))
    fleet["regions"] = [
        deep_merge(region, region_settings) if region["name"] == region_settings["name"] else region
        for region in fleet["regions"]
    ]
    return fleet


def create_receivers_secret(kubectl: Kubectl, webhook: Webhook) -> None:
    """Run the guide's command, with the webhook in place of Slack and the heartbeat service."""
    urls = f"SLACK_WEBHOOK_URL={webhook.url}/slack HEARTBEAT_URL={webhook.url}/heartbeat"
    kubectl.shell(f"{urls} PAGERDUTY_KEY={PAGERDUTY_KEY}\n{guides.command(GUIDE, 'create secret')}")


def _merge_settings(platform: Platform) -> None:
    with platform.fleet.edit() as settings:
        settings.update(with_guide_settings(settings))
    platform.push("Enable monitoring and send the alerts to Slack and PagerDuty")


def _install(platform: Platform, webhook: Webhook, installation: ExitStack) -> None:
    kubectl = platform.kubectl
    platform.load_images(monitoring_stack.write_images(platform.supervisor.directory))
    create_receivers_secret(kubectl, webhook)
    installation.callback(kubectl, "delete", "secret", "alert-receivers", "-n", NAMESPACE)
    application = monitoring_stack.find_application(platform.fleet.root, ENVIRONMENT, REGION)
    objects = [*monitoring_stack.Stack(application).objects(f"{webhook.url}/pagerduty"), WATCHDOG]
    # Prometheus would take CPU from the scenarios that measure a time.
    installation.callback(kubectl, "delete", "--ignore-not-found", "-f", "-", stdin=as_list(objects))
    kubectl.apply(objects)
    servers = ("prometheus,alertmanager", "--all", "-n", NAMESPACE)
    timeout = f"--timeout={TIMEOUT_SECONDS}s"
    kubectl("wait", *servers, "--for=condition=Available", timeout, seconds=2 * TIMEOUT_SECONDS)
    wait_for_pods(kubectl)


def _check_targets(platform: Platform) -> None:
    forwarded = Prometheus("http://localhost:9090")
    # The shell expands the variables, and the supervisor runs the command in the background.
    _, *arguments = platform.kubectl.shell(
        f"printf '%s\\n' {guides.command(GUIDE, 'port-forward')}"
    ).splitlines()
    with platform.supervisor.scope():
        process = platform.supervisor.start(
            "port-forward", [BINARIES / "kubectl", *arguments], environment=platform.kubectl.environment
        )
        platform.supervisor.wait_ready(process, partial(responds_ok, f"{forwarded.url}/-/ready"))
        _wait_for_no_problems(
            partial(monitoring_metrics.target_problems, forwarded, platform.kubectl, NAMESPACE)
        )


def _check_other_pod(kubectl: Kubectl) -> None:
    """Show that the policies are enforced. No policy protects kube-state-metrics, so it is the control."""
    addresses = [series["metric"]["instance"] for series in PROMETHEUS.query('up{job=~"novacron-.+"}')]
    (control,) = PROMETHEUS.query('up{job="kube-state-metrics"}')
    unprotected = control["metric"]["instance"]
    pod = f"alertmanager-{monitoring_stack.CHART}-alertmanager-0"
    probe = ("python3", "-c", _PRINT_REACHABLE, unprotected, *addresses)
    check_equal(
        "reachable targets", [unprotected], kubectl("exec", pod, "-n", NAMESPACE, "--", *probe).split()
    )


def _check_no_critical_alert() -> None:
    """Wait until no critical alert is pending or firing, except the one for Velero, which does not run."""

    def problems() -> list[str]:
        active = set()
        for rule in PROMETHEUS.rules():
            if rule["labels"]["severity"] == "critical" and rule["state"] != "inactive":
                active.add(rule["name"])
        return [] if active == {"NovaCronBackupLate"} else [f"active critical alerts: {sorted(active)}"]

    _wait_for_no_problems(problems)


def _use_region() -> None:
    """Write a key, take a snapshot and call the API. Some metrics appear only with their first event."""
    member = f"http://{names.CONSENSUS}-0.{names.CONSENSUS_HEADLESS}:{ports.CONSENSUS_HTTP.number}"
    requests = [
        ("PUT", f"{member}{http_paths.CONSENSUS_KEYS}/monitoring"),
        ("POST", f"{member}{http_paths.CONSENSUS_SNAPSHOTS}"),
    ]
    for method, url in requests:
        urllib.request.urlopen(urllib.request.Request(url, data=b"{}", method=method), timeout=60).close()
    without_token = responds_ok(f"http://{names.API}{http_paths.API_PREFIX}/region")
    check_equal("the API accepts a request without a token", False, without_token)


def _fail(platform: Platform, webhook: Webhook, failures: ExitStack) -> None:
    """Start all failures at once, so that the waits for their alerts overlap."""
    check_equal("incidents before the failure", [], webhook.pagerduty)
    failures.enter_context(etcd_partitioned(platform.nodes))
    failures.enter_context(broken_pods(platform.kubectl))


def _check_test_alert(kubectl: Kubectl, webhook: Webhook) -> None:
    kubectl.shell(guides.command(GUIDE, "amtool"))
    _wait_for_notification(webhook, partial(webhook.slack_text, "NovaCronTest"))


def _check_warning(platform: Platform, webhook: Webhook) -> None:
    text = _wait_for_notification(webhook, partial(webhook.slack_text, "NovaCronOutOfMemory"))
    check_contains(f"{names.NAMESPACE}/{OUT_OF_MEMORY_POD} exceeded its memory limit", text)
    check_contains(f"{names.RUNBOOKS}/pods.md#novacronoutofmemory", text)
    check_contains("OOMKilled", run_triage_command(platform, text))


def _check_page(platform: Platform, webhook: Webhook) -> None:
    event = _wait_for_notification(webhook, partial(webhook.incident, QUORUM_LOST))
    check_equal("the integration key", PAGERDUTY_KEY, event["routing_key"])
    check_contains(f"{QUORUM_LOST} {ENVIRONMENT} {REGION}", event["payload"]["summary"])
    details = event["payload"]["custom_details"]["firing"]
    check_contains(f"{names.RUNBOOKS}/novacron-consensus-quorum-lost.md", details)
    check_contains(f"pod/{names.CONSENSUS}-2", run_triage_command(platform, details))
    check_equal("the Slack message for a critical alert", None, webhook.slack_text(QUORUM_LOST))


def _check_heartbeat(webhook: Webhook) -> None:
    _wait_for_notification(webhook, lambda: len(webhook.heartbeats) > 1)
    alerts = {heartbeat["commonLabels"]["alertname"] for heartbeat in webhook.heartbeats}
    check_equal("the alerts that count as a heartbeat", {"Watchdog"}, alerts)


def _check_resolved() -> None:
    active = f'ALERTS{{alertname="{QUORUM_LOST}"}}'
    _wait_for_no_problems(lambda: [str(series) for series in PROMETHEUS.query(active)])


def run_triage_command(platform: Platform, notification: str) -> str:
    """Paste the command of a notification into a shell whose kubeconfig has a context for the region."""
    kubeconfig = platform.supervisor.directory / "on-call.kubeconfig"
    config = json.loads(platform.kubectl("config", "view", "--raw", "--minify", "-o", "json"))
    config["current-context"] = config["contexts"][0]["name"] = REGION
    kubeconfig.write_text(json.dumps(config))
    on_call = Kubectl(environment={**platform.kubectl.environment, "KUBECONFIG": str(kubeconfig)})
    return on_call.shell(re.findall(r"^CLUSTER=.*", notification, re.MULTILINE)[0])


def _check_metrics(kubectl: Kubectl) -> None:
    """Check all alerts, including those of the components that this region does not run."""
    queries = [alert.expression for alert in ALERTS]
    queries += monitoring_metrics.dashboard_queries(kubectl, NAMESPACE).values()

    def problems() -> list[str]:
        absent = monitoring_metrics.absent_series(PROMETHEUS, queries)
        return monitoring_metrics.absence_problems(absent, monitoring_metrics.absence_reasons())

    _wait_for_no_problems(problems)


def _check_queries(kubectl: Kubectl) -> None:
    """Check that Prometheus evaluates every rule, and that each panel whose metrics exist has data."""
    generated = kubectl.get("prometheusrule", names.PRODUCT, "-n", NAMESPACE)["spec"]["groups"][0]["rules"]
    health = {rule["name"]: rule.get("lastError", rule["health"]) for rule in PROMETHEUS.rules()}
    check_equal("the rules' health", {"Watchdog": "ok"} | {rule["alert"]: "ok" for rule in generated}, health)
    empty_panels = {}
    for title, query in monitoring_metrics.dashboard_queries(kubectl, NAMESPACE).items():
        now = time.time()
        if not PROMETHEUS.get("query_range", query=query, start=now - 600, end=now, step=10)["result"]:
            empty_panels[title] = query
    needs_a_month = "NovaCron: API / Error budget remaining (30 days) / remaining"
    check_equal("the error budget is empty", True, bool(empty_panels.pop(needs_a_month, None)))
    unexplained = [
        title
        for title, query in empty_panels.items()
        if not monitoring_metrics.absent_series(PROMETHEUS, [query])
    ]
    check_equal("panels without data", [], unexplained)


def _wait_for_notification[Result](webhook: Webhook, find: Callable[[], Result | None]) -> Result:
    def details() -> str:
        return f"alerts: {PROMETHEUS.query('ALERTS')}\nreceived: {webhook}"

    return wait_until("the notification", find, seconds=2 * SETTLE_SECONDS, details=details)


def _wait_for_no_problems(find_problems: Callable[[], list[str]]) -> None:
    wait_until(
        "the check passes",
        lambda: not find_problems(),
        seconds=SETTLE_SECONDS,
        details=lambda: "\n".join(find_problems()),
        interval=POLL_SECONDS,
    )
