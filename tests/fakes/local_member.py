"""Build real consensus members with their own data directories and ports."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.member.options import MemberOptions
from tests import worker


def address(ordinal=0, **ports):
    free = {f"{name}_port": worker.port() for name in ("peer", "client", "http", "metrics")}
    return PeerAddress(name=f"lab-{ordinal}", ordinal=ordinal, host="127.0.0.1", **{**free, **ports})


def options_of(data_dir, me=None, **changes):
    me = me or address()
    defaults = {"data": data_dir, "tls": None, "synced": False, "peers": PeerMap(members=(me,))}
    return MemberOptions(me=me, **{**defaults, **changes})


@asynccontextmanager
async def open_member(options: MemberOptions) -> AsyncIterator[LocalMember]:
    """Yield a member whose data directory is open. The test is responsible for starting its etcd."""
    member = LocalMember(options)
    member.data.open()
    try:
        yield member
    finally:
        await member.close()
