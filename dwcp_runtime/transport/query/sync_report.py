"""Sync reports: a host tells a receiver why it could not send a VM's recovery point."""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, dial_and_negotiate
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.frames import Ask, Reply


@dataclass(frozen=True, kw_only=True)
class SyncReport:
    """The outcome of a sync that created no recovery point."""

    vm: str
    """The VM's name on its host."""
    uuid: str | None = None
    error: str | None
    """None withdraws the host's earlier failure: the VM is off, and its final recovery point is current."""
    off: bool = False
    """True if the VM is known to be shut off on this host."""


@dataclass(frozen=True)
class _Request:
    sync: SyncReport


async def send(dial: Dial, offer: Offer, report: SyncReport) -> None:
    """Send the report if the receiver supports it, and wait until it is processed. Raises DwcpError."""
    channel, agreement = await dial_and_negotiate(dial, offer)
    try:
        if Capability.ASK | Capability.SYNC_REPORTS in agreement.capabilities:
            connection = FrameConnection(channel, agreement, ConnectionRole.REQUEST_FROM_SENDER)
            await connection.send(Ask(body=msgspec.json.encode(_Request(report)).decode()))
            await connection.next_frame()
    finally:
        channel.close()


def parse(ask: Ask) -> SyncReport | None:
    """Return the report in a request, or None if the request is not a valid report."""
    try:
        return msgspec.json.decode(ask.body, type=_Request).sync
    except (ValueError, RecursionError):
        return None


def acknowledgement() -> Reply:
    """Return the response to every report. It does not reveal whether the receiver knows the VM."""
    return Reply(body='{"end":true}')
