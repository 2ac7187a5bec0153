"""The events of the suite, and what the clients may see during each."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Final

from charts_py.resources.api.rollout import CANARY_PERCENT
from tests.harness.report import CheckError, Report
from tests.platform.platform import Platform
from tests.production import (
    disruptions,
    maintenance,
    on_call,
    releases,
    silent_failures,
    store_outage,
    verdicts,
)
from tests.production.api_clients import IMAGES_ROUTE, STATUS_ROUTE
from tests.production.clients import Clients, Observation

MAX_WRITE_PAUSE_SECONDS: Final = 5

_MAX_CANARY_SHARE: Final = 1.4 * CANARY_PERCENT / 100
"""The gateway picks the canary at random. For 1,000 requests, this margin is four standard deviations."""


def no_request_fails(seen: Observation) -> None:
    _check_no_failure(seen, store_down=())


def only_the_store_pauses(seen: Observation) -> None:
    _check_no_failure(seen, store_down=seen.store_down)


def only_the_canary_fails(seen: Observation) -> None:
    share = verdicts.failed_share(seen.requests)
    if not 0 < share <= _MAX_CANARY_SHARE:
        raise CheckError(f"{share:.1%} of the requests failed while the canary had {CANARY_PERCENT}%")


def writes_continue(seen: Observation) -> None:
    if seen.write_pause > MAX_WRITE_PAUSE_SECONDS:
        raise CheckError(f"writes paused for {seen.write_pause:.1f} s")


@dataclass(frozen=True)
class Event:
    """After every event, all clients must work again, and the history of the writes must be correct.

    What the clients see during `prepare` is not part of the event.
    """

    title: str
    run: Callable[[Platform, Clients], None]
    checks: Sequence[Callable[[Observation], None]] = ()
    prepare: Callable[[Platform, Clients], None] | None = None


EVENTS: Final = {
    "token": Event("A rotated token", maintenance.rotate_token, [no_request_fails]),
    "certificates": Event("Renewed certificates", maintenance.renew_certificates, [no_request_fails]),
    "alerts": Event(
        "A failing ExternalSecret and a short certificate", on_call.raise_alerts, [no_request_fails]
    ),
    "istiod": Event("A restart of istiod", maintenance.restart_istiod, [no_request_fails]),
    "scaling": Event("Scaling up and down", maintenance.scale, [no_request_fails]),
    "canary": Event("A canary release of all images", releases.canary, [only_the_store_pauses]),
    "bad-canary": Event("A canary that fails its requests", releases.bad_canary, [only_the_canary_fails]),
    "abort": Event("An operator aborts a canary", on_call.abort_canary, [no_request_fails]),
    "blue-green": Event("A blue-green switch and its revert", releases.blue_green, [no_request_fails]),
    "rolling": Event("A rolling release of all images", releases.rolling, [only_the_store_pauses]),
    "drain": Event(
        "A drain of the etcd leader's node", disruptions.drain, [writes_continue], disruptions.prepare_drain
    ),
    "member-down": Event(
        "A release while an etcd member is down", disruptions.release_with_a_member_down, [writes_continue]
    ),
    "member-kill": Event("Each etcd member is killed", disruptions.kill_members),
    "all-members": Event("All etcd members restart at once", disruptions.restart_all_members),
    "silent-leader": Event(
        "The etcd leader's node goes silent",
        silent_failures.silence_leader_node,
        prepare=silent_failures.prepare_leader_node,
    ),
    "frozen-member": Event(
        "The etcd leader freezes", silent_failures.freeze_leader, prepare=silent_failures.prepare_leader_node
    ),
    "frozen-api": Event(
        "An API pod freezes", silent_failures.freeze_api_pod, prepare=silent_failures.prepare_leader_node
    ),
    "partition": Event("A partition without a majority", silent_failures.partition),
    "silent-store": Event(
        "The replica store's node goes silent",
        silent_failures.silence_store_node,
        prepare=store_outage.prepare,
    ),
    # It is the last event, because the members can share a node afterwards.
    "five-members": Event(
        "A zone with two of five members goes silent",
        silent_failures.lose_zone_of_five_members,
        prepare=silent_failures.prepare_five_members,
    ),
}

_TABLE_HEAD: Final = (
    "| Event | Duration | Requests | Failed | Of those, for the absent store | Pause of the status route "
    "| Pause of the store's routes | Pause of writes |\n|---|--:|--:|--:|--:|--:|--:|--:|"
)
_TIMINGS_HEAD: Final = "| Event | Measurement | Time | Goal |\n|---|---|--:|---|"


def run_events(platform: Platform, report: Report, selected: Sequence[str]) -> None:
    table, timings = [_TABLE_HEAD], [_TIMINGS_HEAD]

    def run(event: Event, clients: Clients) -> None:
        if event.prepare:
            event.prepare(platform, clients)
            clients.observe()
        try:
            event.run(platform, clients)
        finally:
            seen = clients.observe()
            table.append(_table_row(event, seen))
            failures = verdicts.describe_failures(
                [each for each in seen.requests if each.failure], seen.period
            )
            rows = [
                f"| {event.title} | {t.name} | {t.seconds:.1f} s | {t.describe_goal()} |"
                for t in seen.timings
            ]
            timings.extend(rows)
            report.log("\n".join([table[-1], *rows, failures]).strip())
        clients.keys.check_history(platform.supervisor.directory)
        for check in event.checks:
            check(seen)

    with ExitStack() as stack:
        clients = report.step_with_result("all clients work", partial(_start_clients, platform, stack))
        if clients is None:
            return
        for name in selected:
            report.step(f"{name}: the clients see no more than allowed", partial(run, EVENTS[name], clients))
        report.step("all clients ran to the end", stack.close)
    report.log("\n".join([*table, "", *timings]))


def _start_clients(platform: Platform, stack: ExitStack) -> Clients:
    clients = Clients(platform, stack)
    no_request_fails(clients.observe())
    return clients


def _check_no_failure(seen: Observation, *, store_down: Sequence[float]) -> None:
    if failures := verdicts.unexcused_failures(seen.requests, store_down):
        raise CheckError(
            f"{len(failures)} requests failed\n{verdicts.describe_failures(failures, seen.period)}"
        )


def _table_row(event: Event, seen: Observation) -> str:
    failed = sum(bool(request.failure) for request in seen.requests)
    unexcused = len(verdicts.unexcused_failures(seen.requests, seen.store_down))
    pauses = (seen.pause(STATUS_ROUTE), seen.pause(IMAGES_ROUTE), seen.write_pause)
    cells = [event.title, f"{seen.period.end - seen.period.start:.0f} s", f"{len(seen.requests):,}"]
    cells += [str(failed), str(failed - unexcused), *(f"{pause:.1f} s" for pause in pauses)]
    return f"| {' | '.join(cells)} |"
