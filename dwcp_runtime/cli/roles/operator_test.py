import asyncio
import json
import os
import signal
import sys
from pathlib import Path

import pytest

from dwcp_runtime.cli.roles import runtime_exit_codes
from dwcp_runtime.operator.kube import kind
from tests.fakes.kubernetes import Kubernetes

ROOT = Path(__file__).parents[2]
PLACE = (
    "--environment lab --region lab-1 --name operator-0 --listen 127.0.0.1 --health-port 0 --metrics-port 0"
)


@pytest.mark.slow
async def test_a_process_leads_and_gives_the_lease_back_at_sigterm(tmp_path):
    server = Kubernetes()

    def holder():
        (lease,) = server.objects[kind.LEASES.path].values()
        return lease["spec"]["holderIdentity"]

    async with server.served(tmp_path) as where, asyncio.timeout(60):
        place = ["--server", where.url, "--account", str(tmp_path), *PLACE.split(), "--log", "json"]
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "dwcp_runtime.cli.runtime", "operator", *place),
            stderr=asyncio.subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
        )
        try:
            while json.loads(await process.stderr.readline())["event"] != "leading":
                pass
            assert holder() == "operator-0"
            process.send_signal(signal.SIGTERM)
            assert await process.wait() == runtime_exit_codes.OK
            assert holder() == ""
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
