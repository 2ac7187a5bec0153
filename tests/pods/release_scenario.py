"""Roll out a new version to all pods under request load, then roll it back with `git revert`."""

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
from tests.harness.wait import responds_ok, wait_until
from tests.pods import images
from tests.pods.delivery import DeployedRegion
from tests.pods.images import NEW_VERSION

ROLLOUT_TIMEOUT_SECONDS = 300
TOKEN_TIMEOUT_SECONDS = 120
REGION_URL = f"http://{names.API}{http_paths.API_REGION}"
REQUESTS_PER_SECOND = 200
MAX_OPEN_REQUESTS = 32
"""The nodes share one computer, so a rollout can leave the API a fifth of the CPU time that the load needs.
Without this limit, the queue would then grow until requests time out, although no connection was lost.
"""

REQUEST_TIMEOUT_SECONDS = 10
OK_STATUS = "200 OK"
NOT_SENT = f"not sent, because {MAX_OPEN_REQUESTS} requests were open"

ROLLOUT_STEP = f"all workloads are upgraded while the API gets up to {REQUESTS_PER_SECOND} requests a second"


def run_release(region: DeployedRegion, report: Report) -> None:
    report.simulated[f"Version {NEW_VERSION}"] = f"the images of {VERSION} with a new tag"
    responses: Counter[str] = Counter()
    revision = report.step_with_result(ROLLOUT_STEP, lambda: _roll_out(region, responses)) or ""
    report.step("no request failed in the upgrade", lambda: check_responses(responses), needs=ROLLOUT_STEP)
    report.step(
        "`git revert` restores the old version", lambda: _revert(region, revision), needs=ROLLOUT_STEP
    )


def create_token(region: DeployedRegion, role: tokens.Role = tokens.Role.READER) -> str:
    """Create an API token as an administrator would, and wait until the API accepts it."""
    issued = tokens.issue_token("e2e", role)
    region.kubectl.apply(
        [
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": names.API_TOKENS, "namespace": names.NAMESPACE},
                "stringData": {"e2e": issued.line},
            }
        ]
    )
    # The pods see a new Secret only after the kubelet's next sync.
    wait_until(
        "the new token is accepted",
        lambda: responds_ok(REGION_URL, token=issued.token),
        seconds=TOKEN_TIMEOUT_SECONDS,
    )
    return issued.token


def _roll_out(region: DeployedRegion, responses: Counter[str]) -> str:
    images.tag(region.cluster.nodes, VERSION, NEW_VERSION)
    region.fleet.change(f"version: {VERSION}", f"version: {NEW_VERSION}")
    with request_load(REGION_URL, create_token(region), responses):
        revision = region.push(f"Release {NEW_VERSION}", seconds=ROLLOUT_TIMEOUT_SECONDS)
        wait_for_version(region, NEW_VERSION)
    region.log(f"{responses[OK_STATUS]} of {responses.total()} scheduled requests were answered")
    return revision


def _revert(region: DeployedRegion, revision: str) -> None:
    region.wait_for_revision(region.fleet.git.revert(revision), seconds=ROLLOUT_TIMEOUT_SECONDS)
    wait_for_version(region, VERSION)


def wait_for_version(region: DeployedRegion, version: str) -> None:
    def outdated() -> list[str]:
        return [
            f"{pod['metadata']['name']}: {container['image']}"
            for pod in region.pods()
            for container in pod["spec"]["containers"]
            if not container["image"].endswith(f":{version}")
        ]

    wait_until(
        f"{version} everywhere",
        lambda: not outdated(),
        seconds=ROLLOUT_TIMEOUT_SECONDS,
        details=lambda: ", ".join(outdated()),
    )


@contextmanager
def request_load(url: str, token: str, responses: Counter[str]) -> Iterator[None]:
    """Send requests during the block, and count their outcomes in `responses`.

    Half of the requests use keep-alive connections, as a proxy would, and the other half open new ones.
    """
    with background(lambda stop: asyncio.run(_send_requests(url, token, responses, stop))):
        yield


def check_responses(responses: Counter[str]) -> None:
    """Raise CheckError if a request failed, or if so few were sent that their success proves little."""
    sent = responses.total() - responses[NOT_SENT]
    summary = "; ".join(f"{count} times {response}" for response, count in responses.most_common(5))
    if responses[OK_STATUS] < sent:
        raise CheckError(f"some requests failed: {summary}")
    if sent <= responses[NOT_SENT]:
        raise CheckError(f"the API answered too slowly for this load: {summary}")


async def _send_requests(url: str, token: str, responses: Counter[str], stop: threading.Event) -> None:
    session_options = {
        "timeout": aiohttp.ClientTimeout(total=REQUEST_TIMEOUT_SECONDS),
        "headers": {"Authorization": f"Bearer {token}"},
    }
    async with (
        aiohttp.ClientSession(**session_options) as keep_alive,
        aiohttp.ClientSession(
            **session_options, connector=aiohttp.TCPConnector(force_close=True)
        ) as one_shot,
        asyncio.TaskGroup() as tasks,
    ):
        # Automatic retries would hide the failures that this test looks for.
        keep_alive._retry_connection = one_shot._retry_connection = False
        sessions = itertools.cycle((one_shot, keep_alive))
        open_requests: set[asyncio.Task[None]] = set()
        loop = asyncio.get_running_loop()
        start = loop.time()
        for number in itertools.count():
            if stop.is_set():
                break
            if len(open_requests) < MAX_OPEN_REQUESTS:
                request = tasks.create_task(_send_request(next(sessions), url, responses))
                open_requests.add(request)
                request.add_done_callback(open_requests.discard)
            else:
                responses[NOT_SENT] += 1
            await asyncio.sleep(max(0.0, start + number / REQUESTS_PER_SECOND - loop.time()))


async def _send_request(session: aiohttp.ClientSession, url: str, responses: Counter[str]) -> None:
    try:
        async with session.get(url) as response:
            await response.read()
            responses[f"{response.status} {response.reason}"] += 1
    except (aiohttp.ClientError, OSError, TimeoutError) as error:
        responses[repr(error)[:200]] += 1
