"""Run a temporary single-member etcd on free loopback ports, so that a member's data can be read."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS
from dwcp_runtime.consensus.etcd.client import EtcdClient, TlsContextFactory, no_tls
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.process import EtcdProcess, start_etcd
from dwcp_runtime.consensus.etcd.tools import EtcdTools
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.options import MemberOptions
from dwcp_runtime.consensus.member.startup import StartConfig, etcd_command
from dwcp_runtime.consensus.member.trust import TrustBundle
from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError

START_TIMEOUT_SECONDS: Final = 60.0
"""How long the standalone etcd may take to become the leader."""


@asynccontextmanager
async def running(
    data: DataDir,
    *,
    name: str,
    tools: EtcdTools,
    tls: Path | None = None,
    contexts: TlsContextFactory = no_tls,
    synced: bool = True,
) -> AsyncIterator[EtcdClient]:
    """Turn `data` into a single-member cluster with the member `name`, and yield a client for it.

    Raises:
        RecoveryError: etcd exited, or did not become the leader in time.
        OSError: etcd cannot be started.
    """
    ports = {"peer_port": _free_port(), "client_port": _free_port(), "http_port": 0, "metrics_port": 0}
    me = PeerAddress(name=name, ordinal=0, host="127.0.0.1", **ports)
    options = MemberOptions(me=me, peers=PeerMap(members=(me,)), tls=tls, synced=synced)
    cluster = {name: me.peer_url(tls=tls is not None)}
    config = StartConfig(state="existing", initial_cluster=cluster, epoch=1, timings=DEFAULT_TIMINGS)
    member_names = TrustBundle(tls, data.trusted, hosts=[me.host]).names_for_etcd() if tls is not None else ()
    argv = etcd_command(options, config, data=data, tools=tools, members=member_names, force_new=True)
    process = await start_etcd(argv, cwd=data.root, pid_file=data.pid_file)
    try:
        async with EtcdClient(options.local_url, contexts) as etcd:
            await _wait_until_leader(etcd, process)
            yield etcd
    finally:
        await process.stop()


async def _wait_until_leader(etcd: EtcdClient, process: EtcdProcess) -> None:
    deadline = asyncio.get_running_loop().time() + START_TIMEOUT_SECONDS
    while process.running and asyncio.get_running_loop().time() < deadline:
        try:
            status = await etcd.status()
            if status.leader == status.member_id and status.raft_applied >= status.raft_index:
                return
        except EtcdError:
            pass
        await asyncio.sleep(0.1)
    raise RecoveryError(process.last_error or "timed out waiting for a leader")


def _free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])
