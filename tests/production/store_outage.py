"""What the person on call sees and does when the replica store's node is lost."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from typing import Final

from charts_py.contract import names
from tests.docs.doc_examples import examples
from tests.harness.report import CheckError, check_contains, check_equal
from tests.harness.wait import wait_until
from tests.platform.monitoring_scenario import PROMETHEUS, run_triage_command
from tests.platform.platform import POLL_SECONDS, TIMEOUT_SECONDS, Platform, wait_for
from tests.pods.node import powered_off
from tests.production import placement
from tests.production.api_clients import DOWNLOAD_ROUTE, IMAGES_ROUTE, STATUS_ROUTE, UnexpectedResponseError
from tests.production.clients import Clients
from tests.production.fleet import STORE_NODE
from tests.production.pods import find_node, node_of, pods_of
from tests.production.verdicts import Timing

_ALERT: Final = "NovaCronDwcpStoreAway"
_RUNBOOK: Final = "novacron-dwcp-store-away.md"
_STORE_ROUTES: Final = (IMAGES_ROUTE, "GET /v1/vms", DOWNLOAD_ROUTE, "PUT /v1/images/new.img/content")


def prepare(platform: Platform, _: Clients) -> None:
    """Put one pod of everything that an alert depends on beside the replica store."""
    (store,) = pods_of(platform, names.DWCP_STORE)
    check_equal("the replica store's node", STORE_NODE, node_of(store))
    for app in ("prometheus", "alertmanager", "kube-state-metrics"):
        selector = f"app.kubernetes.io/name={app}"
        placement.ensure_pod_on(platform, STORE_NODE, names.MONITORING_NAMESPACE, selector)


def check_routes(clients: Clients) -> None:
    """Check that the API itself names the replica store as the cause, and that the status still works."""
    for route in _STORE_ROUTES:
        try:
            clients.api.call(route, b"content" if route.startswith("PUT") else None)
        except UnexpectedResponseError as error:
            check_contains('"allowed"', str(error))
            check_contains("replica store", str(error))
        else:
            raise CheckError(f"{route} succeeded without the replica store")
    check_contains("the replica store at", str(clients.api.call(STATUS_ROUTE)["problems"]))


def wait_for_page(platform: Platform, clients: Clients, lost_at: float) -> None:
    webhook = clients.webhook
    incident = wait_until(
        f"{_ALERT} reaches the webhook",
        partial(webhook.incident, _ALERT),
        seconds=2 * TIMEOUT_SECONDS,
        details=lambda: webhook,
        interval=POLL_SECONDS,
    )
    clients.timings.append(Timing(name="The alert reaches the webhook", seconds=time.monotonic() - lost_at))
    text = incident["payload"]["custom_details"]["firing"]
    check_contains(f"{names.RUNBOOKS}/{_RUNBOOK}", text)
    check_contains(STORE_NODE, run_triage_command(platform, text))
    heartbeats = len(webhook.heartbeats)
    wait_for("the heartbeat continues", lambda: len(webhook.heartbeats) > heartbeats)


def follow_runbook(platform: Platform, reconnect: Callable[[], None]) -> None:
    """Recover from the lost node. The volume is local, so the replica store needs that node again."""

    def step(text: str) -> str:
        (command,) = examples(f"docs/runbooks/{_RUNBOOK}", text)
        # The reader's shell keeps this variable from the first step.
        return platform.kubectl.shell(f"NODE={STORE_NODE}\n{command}", seconds=TIMEOUT_SECONDS)

    check_equal("the lost node", [STORE_NODE, "NotReady"], step("NODE=$(").splitlines()[-1].split()[:2])
    check_contains(f'"{STORE_NODE}"', step("VOLUME=$("))
    with powered_off(find_node(platform, STORE_NODE), platform.run_name):
        step("out-of-service=")
    reconnect()
    step("out-of-service-")
    step("wait statefulset")


def wait_for_resolution() -> None:
    wait_for("the alert resolves", lambda: not PROMETHEUS.query(f'ALERTS{{alertname="{_ALERT}"}}'))
