"""A new version goes through all pods while clients ask, and a revert brings the old one back."""

from __future__ import annotations

import asyncio
import itertools
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

import aiohttp

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.version import VERSION
from dwcp_runtime.api.auth import tokens
from tests.harness.background import background
from tests.harness.report import CheckError, Report
from tests.harness.wait import answers, until
from tests.pods import images
from tests.pods.delivery import Delivery

NEW = "3.1.1"
ROLL_SECONDS = 300
TOKEN_SECONDS = 120
REGION_URL = f"http://{names.API}{http_paths.API_REGION}"
RATE = 200
"""Requests a second."""

PATIENCE_SECONDS = 10
GOOD = "200 OK"

ROLLED = f"a new version rolls every role under {RATE} requests a second, not one fails"


def run_release(run: Delivery, report: Report) -> None:
    report.played[f"Version {NEW}"] = f"the images of {VERSION} by another name"
    pushed = report.make(ROLLED, lambda: _roll(run)) or ""
    report.step("`git revert` brings the old version back", lambda: _revert(run, pushed), needs=ROLLED)


def make_token(run: Delivery, role: tokens.Role = tokens.Role.READER) -> str:
    """A token that may look, as somebody makes one who installs NovaCron; it is valid when this returns."""
    made = tokens.make("e2e", role)
    run.kubectl.apply(
        [
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": names.API_TOKENS, "namespace": names.NAMESPACE},
                "stringData": {"e2e": made.line},
            }
        ]
    )
    # A new Secret is in the pods when the kubelet has looked.
    until("the new token is taken", lambda: answers(REGION_URL, token=made.token), seconds=TOKEN_SECONDS)
    return made.token


def _roll(run: Delivery) -> str:
    images.tag(run.site.nodes, VERSION, NEW)
    run.fleet.change(f"version: {VERSION}", f"version: {NEW}")
    with request_load(REGION_URL, make_token(run)) as answers:
        revision = run.push(f"Release {NEW}", seconds=ROLL_SECONDS)
        wait_for_version(run, NEW)
    run.say(f"{answers.total()} requests were answered")
    return revision


def _revert(run: Delivery, revision: str) -> None:
    run.arrived(run.fleet.git.revert(revision), seconds=ROLL_SECONDS)
    wait_for_version(run, VERSION)


def wait_for_version(run: Delivery, version: str) -> None:
    def others() -> list[str]:
        return [
            f"{pod['metadata']['name']}: {container['image']}"
            for pod in run.pods()
            for container in pod["spec"]["containers"]
            if not container["image"].endswith(f":{version}")
        ]

    until(
        f"{version} everywhere", lambda: not others(), seconds=ROLL_SECONDS, seen=lambda: ", ".join(others())
    )


@contextmanager
def request_load(url: str, token: str) -> Iterator[Counter[str]]:
    """Ask during the block; how often each answer came. CheckError if a single request has failed.

    Requests don't wait for each other's answers. Every other one goes by a connection that is kept, as those
    of a proxy do, the rest by new ones.
    """
    answers: Counter[str] = Counter()
    with background(lambda stop: asyncio.run(_load(url, token, answers, stop))):
        yield answers
    if answers.keys() != {GOOD}:
        told = "; ".join(f"{times} times {answer}" for answer, times in answers.most_common(5))
        raise CheckError(f"not every request was answered: {told}")


async def _load(url: str, token: str, answers: Counter[str], stop: threading.Event) -> None:
    how = {
        "timeout": aiohttp.ClientTimeout(total=PATIENCE_SECONDS),
        "headers": {"Authorization": f"Bearer {token}"},
    }
    async with (
        aiohttp.ClientSession(**how) as kept,
        aiohttp.ClientSession(**how, connector=aiohttp.TCPConnector(force_close=True)) as new,
        asyncio.TaskGroup() as under_way,
    ):
        # A client that tries again by itself would hide what is looked for.
        kept._retry_connection = new._retry_connection = False
        loop = asyncio.get_running_loop()
        begin = loop.time()
        for number in itertools.count():
            if stop.is_set():
                break
            under_way.create_task(_ask(kept if number % 2 else new, url, answers))
            await asyncio.sleep(max(0.0, begin + number / RATE - loop.time()))


async def _ask(session: aiohttp.ClientSession, url: str, answers: Counter[str]) -> None:
    try:
        async with session.get(url) as answer:
            await answer.read()
            answers[f"{answer.status} {answer.reason}"] += 1
    except (aiohttp.ClientError, OSError, TimeoutError) as error:
        answers[repr(error)[:200]] += 1
