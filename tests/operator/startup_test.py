"""An operator that begins reads each kind by itself, and the answers come in any order."""

import asyncio

import pytest

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.informer import Informer
from tests.operator.fake_region import operator, region, until


@pytest.mark.parametrize(
    "last", [kind.STATEFUL_SETS, kind.DAEMON_SETS, kind.DEPLOYMENTS], ids=lambda of: of.plural
)
async def test_certificates_are_issued_whichever_workloads_are_read_last(tmp_path, monkeypatch, last):
    read = Informer._list

    async def late(informer):
        await asyncio.sleep(1 if informer.kind == last else 0)
        return await read(informer)

    monkeypatch.setattr(Informer, "_list", late)
    async with region(tmp_path) as played:
        await played.deliver("StatefulSet", "DaemonSet")
        async with operator(played):
            await until(lambda: played.secret(names.tls_secret(names.DWCP)))
