"""`python -m bench.api.bare_handler PORT FILE`: serve one file from a minimal aiohttp application.

This is the baseline for the regional API: one route, no authentication and no metrics.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

import uvloop
from aiohttp import web

from charts_py.contract.access import http_paths


def main(port: str, file: str) -> None:
    body, app = Path(file).read_bytes(), web.Application()

    async def handler(_request: web.Request) -> web.Response:
        return web.Response(body=body, content_type="application/json")

    app.router.add_get(http_paths.API_REGION, handler)
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        web.run_app(app, host="127.0.0.1", port=int(port), access_log=None, loop=runner.get_loop())


if __name__ == "__main__":
    main(*sys.argv[1:])
