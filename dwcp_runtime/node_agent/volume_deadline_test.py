import asyncio

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from dwcp_runtime.node_agent import volume_deadline
from dwcp_runtime.process.http_error import HttpError

STALL_SECONDS = 0.01


@pytest.fixture(autouse=True)
def short_deadline(monkeypatch):
    monkeypatch.setattr(volume_deadline, "MIN_STALL_SECONDS", STALL_SECONDS)


async def respond(handler, *, silence):
    return await volume_deadline.middleware(lambda: silence)(make_mocked_request("GET", "/points"), handler)


async def slow_handler(request):
    await asyncio.sleep(5 * STALL_SECONDS)
    return web.Response()


async def test_request_that_is_stuck_on_a_hung_volume_gets_the_cause():
    with pytest.raises(HttpError, match="volume does not respond") as failure:
        await respond(lambda request: asyncio.Event().wait(), silence=60)
    assert failure.value.status == 503


async def test_slow_request_finishes_while_the_volume_responds():
    assert (await respond(slow_handler, silence=0)).status == 200


async def test_download_that_has_started_continues():
    async def download(request):
        await volume_deadline.on_response_prepare(request, web.StreamResponse())
        return await slow_handler(request)

    assert (await respond(download, silence=60)).status == 200
