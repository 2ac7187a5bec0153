"""A region's consensus group in its pods: it grows, loses its leader while clients write, and its majority.

One lost volume is a matter of `night_scenario`, and all else that can befall a group one of `tests/acp/`.
"""

from __future__ import annotations

import asyncio
import json
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import aiohttp

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from tests.acp.load import Load
from tests.acp.store import Api
from tests.acp.trial import all_is_kept
from tests.doc_examples import examples
from tests.e2e.kubectl import CommandError
from tests.harness.background import background
from tests.harness.report import CheckError, Report
from tests.harness.wait import until
from tests.pods.delivery import Delivery

VOTERS = 3
HEALTHY_SECONDS = 120
LEAST_WRITES = 50
RUNBOOK = "docs/runbooks/novacron-consensus-quorum-lost.md"
KEYS = 50
RECOVERY_SECONDS = 180
GREW = "consensus grows from 1 to 3 by an edit of the fleet file, synth and a push; no write is lost"


def grow(run: Delivery) -> None:
    """See that there are three members. No acknowledged write is lost on the way."""
    if len(run.pods(names.CONSENSUS)) < VOTERS:
        with written_to(run):
            run.fleet.change("acp: {nodes: 1}", "acp: {nodes: 3}")
            run.push("Let three members agree")
            until_voters(run)


def until_voters(run: Delivery, *, seconds: float = HEALTHY_SECONDS) -> None:
    """Wait until three members vote, all of them answer, and every one of them says so."""

    def healthy(member: int) -> bool:
        said = status(run, member)
        quorum = said.get("quorum") or {}
        return quorum.get("voters") == quorum.get("healthy") == VOTERS == len(said["members"])

    until(
        f"{VOTERS} healthy voters",
        lambda: all(map(healthy, range(VOTERS))),
        seconds=seconds,
        seen=lambda: "\n".join(json.dumps(status(run, member))[:1500] for member in range(VOTERS)),
        interval=1,
    )


def status(run: Delivery, member: int = 0) -> dict[str, Any]:
    """What a member knows of its group; empty while it doesn't answer."""
    try:
        with urllib.request.urlopen(_url(run, member, http_paths.CONSENSUS_STATUS), timeout=3) as answer:
            return dict(json.load(answer))
    except (OSError, ValueError):
        return {}


def put(run: Delivery, key: str, value: bytes) -> None:
    request = urllib.request.Request(_url(run, 0, f"/v1/keys/{key}"), data=value, method="PUT")
    urllib.request.urlopen(request, timeout=10).close()


def get(run: Delivery, key: str) -> bytes:
    with urllib.request.urlopen(_url(run, 0, f"/v1/keys/{key}"), timeout=10) as answer:
        return bytes(answer.read())


def _url(run: Delivery, member: int, path: str) -> str:
    return f"http://{run.site.member(member)}:{ports.CONSENSUS_HTTP.number}{path}"


@contextmanager
def written_to(run: Delivery) -> Iterator[None]:
    """Clients read and write keys beside the block, and read everything again after it: CheckError if a write
    is lost that was acknowledged."""
    # A member that isn't there yet only costs time.
    hosts = [run.site.member(member) for member in range(len(run.pods(names.CONSENSUS)))]

    async def work(stop: threading.Event) -> None:
        # Pods come back with new addresses.
        connector = aiohttp.TCPConnector(limit=0, ttl_dns_cache=1)
        async with aiohttp.ClientSession(connector=connector) as session:
            # It would send a PUT again by itself when its connection breaks.
            session._retry_connection = False
            load = Load(Api(session), lambda: hosts, seed=1)
            load.start()
            await asyncio.to_thread(stop.wait)
            await load.stop()
            await all_is_kept(load)
            if len(load.kept) < LEAST_WRITES:
                raise CheckError(f"only {len(load.kept)} writes were acknowledged; expected {LEAST_WRITES}")

    with background(lambda stop: asyncio.run(work(stop))):
        yield


def run_consensus(run: Delivery, report: Report) -> None:
    report.step(GREW, lambda: grow(run))
    name = "the leader's pod is deleted under load: no acknowledged write is lost"
    report.step(name, lambda: _lose_leader(run), needs=GREW)


def _lose_leader(run: Delivery) -> None:
    with written_to(run):
        run.kubectl("delete", "pod", status(run)["leader"], "-n", names.NAMESPACE)
        until_voters(run)


def run_quorum(run: Delivery, report: Report) -> None:
    report.step("three members of consensus vote", lambda: grow(run))
    name = "two of three volumes are lost: the runbook's own commands bring the group back, with every key"
    report.step(name, lambda: _recover(run))


def _recover(run: Delivery) -> None:
    for number in range(KEYS):
        put(run, f"night/{number}", b"kept")
    until_voters(run)
    survivor, *lost = (pod["metadata"]["name"] for pod in run.pods(names.CONSENSUS))
    for member in lost:
        run.lose_volume(member)
    run.until_region(reason="QuorumLost", seconds=RECOVERY_SECONDS)

    def type_in(words: str) -> str:
        (command,) = examples(RUNBOOK, words)
        for example, member in zip((f"{names.CONSENSUS}-3", f"{names.CONSENSUS}-4"), lost, strict=True):
            command = command.replace(example, member)
        return run.kubectl.shell(f"POD={survivor}\n{command}")

    def plan() -> str | None:
        try:
            return type_in("recover --save")
        except CommandError as error:
            if "create the plan again" in error.stderr:
                return None
            raise

    def held() -> bool:
        try:
            return "quorum held" in type_in("consensus status")
        except CommandError:
            # It says by its exit code, too, that the quorum is not held yet.
            return False

    made = until("a plan", plan, seconds=RECOVERY_SECONDS, interval=5)
    if "source: data-dir" not in made:
        raise CheckError(made)
    type_in("recover --execute")
    until("the quorum", held, seconds=RECOVERY_SECONDS, interval=2)
    type_in("delete pvc")
    until_voters(run, seconds=RECOVERY_SECONDS)
    lacking = [number for number in range(KEYS) if get(run, f"night/{number}") != b"kept"]
    if lacking:
        raise CheckError(f"of {KEYS} keys these are gone: {lacking}")
    run.until_region(reason="AllReady", seconds=RECOVERY_SECONDS)
