import asyncio
import shutil

import pytest

from dwcp_runtime.operator.kube.client import KubeClient, KubeError, run_concurrently
from tests.fakes import old_api_server


async def find_namespace(directory, ca_file=None):
    """Query the API server of an old cluster. `ca_file` replaces the trusted `ca.crt`."""
    async with old_api_server.served(directory) as server:
        if ca_file is not None:
            shutil.copy(ca_file, server.ca_file)
        kube = KubeClient(server)
        try:
            return await kube.find("/api/v1/namespaces/novacron")
        finally:
            await kube.close()


async def test_client_accepts_an_old_cluster_ca_without_a_key_identifier(tmp_path):
    assert await find_namespace(tmp_path) is None


async def test_client_rejects_an_api_server_signed_by_another_ca(tmp_path, tls_dir):
    with pytest.raises(KubeError, match="certificate verify failed"):
        await find_namespace(tmp_path, tls_dir("another") / "ca.crt")


@pytest.mark.parametrize(("status", "expected_calls"), [(None, 2), (403, 9)])
async def test_run_concurrently_skips_remaining_calls_only_after_a_connection_error(status, expected_calls):
    calls = []

    async def refused():
        calls.append(1)
        await asyncio.sleep(0)
        raise KubeError("refused", status=status)

    with pytest.raises(KubeError):
        await run_concurrently([refused] * 9, limit=2)
    assert len(calls) == expected_calls
