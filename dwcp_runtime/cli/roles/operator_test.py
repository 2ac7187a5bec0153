import asyncio
import json
import os
import signal
import sys
from pathlib import Path

import pytest

from dwcp_runtime.cli.roles import runtime_exit_codes
from dwcp_runtime.operator.kube import kind
from tests.fakes.kubernetes import FakeKubernetes

ROOT = Path(__file__).parents[3]
REPLICA_OPTIONS = (
    "--environment lab --region lab-1 --name operator-0 --listen 127.0.0.1 --health-port 0 --metrics-port 0"
)


@pytest.mark.slow
async def test_operator_acquires_leader_lease_and_releases_it_on_sigterm(tmp_path):
    server = FakeKubernetes()

    def holder():
        (lease,) = server.objects[kind.LEASES.path].values()
        return lease["spec"]["holderIdentity"]

    async with server.served(tmp_path) as api_server, asyncio.timeout(60):
        options = [
            "--server",
            api_server.url,
            "--account",
            str(tmp_path),
            *REPLICA_OPTIONS.split(),
            "--log",
            "json",
        ]
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "dwcp_runtime.cli.runtime", "operator", *options),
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
