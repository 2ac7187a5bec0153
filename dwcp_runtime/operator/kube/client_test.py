import asyncio
import shutil

import pytest

from dwcp_runtime.operator.kube.client import Kube, KubeError, side_by_side
from tests.fakes import old_api_server


async def found(folder, authority=None):
    """What the API server of an old cluster says. authority: another file for `ca.crt`."""
    async with old_api_server.served(folder) as server:
        if authority is not None:
            shutil.copy(authority, server.authority)
        kube = Kube(server)
        try:
            return await kube.find("/api/v1/namespaces/novacron")
        finally:
            await kube.close()


async def test_the_operator_reaches_an_old_cluster_though_its_authority_does_not_name_its_key(tmp_path):
    assert await found(tmp_path) is None


async def test_an_api_server_of_another_authority_is_not_spoken_to(tmp_path, tls_folder):
    with pytest.raises(KubeError, match="certificate verify failed"):
        await found(tmp_path, tls_folder("another") / "ca.crt")


@pytest.mark.parametrize(("status", "asked"), [(None, 2), (403, 9)])
async def test_a_cluster_that_does_not_answer_is_not_asked_on(status, asked):
    tried = []

    async def refused():
        tried.append(1)
        await asyncio.sleep(0)
        raise KubeError("refused", status=status)

    with pytest.raises(KubeError):
        await side_by_side([refused] * 9, at_once=2)
    assert len(tried) == asked
