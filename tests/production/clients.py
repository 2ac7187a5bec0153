"""Run all clients throughout the events, and report what they saw during each."""

from __future__ import annotations

import threading
import time
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from dwcp_runtime.operator.certificate_issuer import KeyPair
from tests.harness.background import background
from tests.harness.wait import responds_ok, wait_until
from tests.platform.fleet import ENVIRONMENT, TEAM_NAMESPACE
from tests.platform.monitoring_failures import serving_webhook
from tests.platform.platform import Platform
from tests.pods.transfer_scenario import RemoteAgent
from tests.production.api_clients import DOWNLOAD_ROUTE, IMAGES_ROUTE, STATUS_ROUTE, ApiClients
from tests.production.deployment import api_clients
from tests.production.fleet import SECOND_REGION, WEBHOOK_PORT
from tests.production.key_clients import KeyClients
from tests.production.pods import find_container
from tests.production.transfer_client import TransferClient
from tests.production.verdicts import Period, Request, Timing, longest_pause

_STORE_READY: Final = f"http://{names.DWCP_STORE}:{ports.DWCP_ADMIN.number}/ready"


@dataclass(frozen=True, kw_only=True)
class Observation:
    """What the clients saw during one event. `store_down` has the times when the store was not ready."""

    period: Period
    requests: list[Request]
    store_down: list[float]
    write_pause: float
    timings: list[Timing]

    def pause(self, route: str) -> float:
        answered = [each.period.end for each in self.requests if each.route == route and not each.failure]
        return longest_pause(answered, self.period)


class Clients:
    def __init__(self, platform: Platform, stack: ExitStack, *, slowdown: float = 1) -> None:
        """Start the clients. They stop when `stack` closes. `slowdown` multiplies their intervals."""
        self.api: ApiClients = api_clients(platform)
        self.api.upload_image()
        (team_pod,) = platform.kubectl.items("pods", "-n", TEAM_NAMESPACE)
        self.keys = KeyClients(find_container(platform, team_pod).process())
        self.keys.think_seconds *= slowdown
        self.second_region = _start_second_region(platform)
        self.webhook = stack.enter_context(serving_webhook(WEBHOOK_PORT))
        self.timings: list[Timing] = []
        """The times that the current event has measured."""
        self._transfers = TransferClient(self.api, self.second_region.data)
        self._store_down: list[float] = []
        self._observed_until = time.monotonic()
        for task in (
            partial(self.api.poll, STATUS_ROUTE, interval=0.3 * slowdown),
            partial(self.api.poll, STATUS_ROUTE, interval=slowdown, keep_alive=False),
            partial(self.api.poll, IMAGES_ROUTE, interval=0.3 * slowdown),
            self.api.download_slowly,
            self.keys.run,
            self._transfers.run,
            self._probe_store,
        ):
            stack.enter_context(background(task))

    def observe(self) -> Observation:
        """Wait until every client has succeeded again, and return what they saw since the previous call."""
        stalled = partial(self._stalled_clients, time.monotonic())
        wait_until("every client succeeds", lambda: not stalled(), details=stalled, interval=1)
        period = Period(start=self._observed_until, end=time.monotonic())
        self._observed_until = period.end
        timings, self.timings = self.timings, []
        return Observation(
            period=period,
            requests=[each for each in self.api.requests if period.contains(each.period.end)],
            store_down=list(filter(period.contains, self._store_down)),
            write_pause=self.keys.longest_pause(period),
            timings=timings,
        )

    def _stalled_clients(self, since: float) -> list[str]:
        stalled = []
        for route in (STATUS_ROUTE, IMAGES_ROUTE, DOWNLOAD_ROUTE):
            failures = [r.failure for r in self.api.requests if r.route == route and r.period.end > since]
            if all(failures):
                stalled.append(f"{route}: {failures[-1:]}")
        operations = self.keys.operations_so_far()
        revisions = [each.revision for each in operations if each.op == "put" and each.call > since * 1e9]
        if not any(0 < revision <= self.keys.watched_revision for revision in revisions):
            stalled.append(f"the watch, at revision {self.keys.watched_revision}, after {operations[-1:]}")
        if max(self._transfers.arrivals, default=0) < since:
            stalled.append(f"the transfer of {self._transfers.waiting_for}")
        return stalled

    def _probe_store(self, stop: threading.Event) -> None:
        while not stop.wait(1):
            if not responds_ok(_STORE_READY):
                self._store_down.append(time.monotonic())


def _start_second_region(platform: Platform) -> RemoteAgent:
    directory = platform.ca_directory
    ca = KeyPair(certificate=(directory / "ca.crt").read_bytes(), key=(directory / "ca.key").read_bytes())
    agent = RemoteAgent(
        platform.supervisor, platform.fleet.root / "generated" / ENVIRONMENT / SECOND_REGION, ca
    )
    agent.start()
    return agent
