"""Sync reports: a host tells a receiver why it could not send a VM's recovery point.

The request is `{"sync": {...}}`, with these fields:

- `vm` and `uuid` identify the VM as in a recovery point. `uuid` is null if it is unknown.
- `error` is the reason. The receiver keeps 1,000 characters and replaces control characters. With `off`, null
  withdraws this host's failure, because the VM's final recovery point is current. Without `off`, null
  announces the VM's first sync.
- `off` is true if the VM is shut off on this host. For a stored VM, such a failure counts only with `uuid`,
  and only from the host that last sent the VM.
- `final` is optional. It has the `point` that the host sent as the VM's final recovery point, and the `host`
  in its record.
- `host` is optional, and is the `host` in this host's records. Without TLS, it decides whether a pending VM
  supersedes a stored one.

The receiver keeps one failure per VM, with its own time. A VM that it does not store for this host or the
host's group becomes pending. The response is `{"end":true}`. It also has `"resend":true` if the final
recovery point is missing or damaged, and no other host has sent a newer one.
"""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, dial_and_negotiate
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask, Reply


@dataclass(frozen=True, kw_only=True)
class FinalPointQuery:
    """Asks whether the receiver still has the final recovery point of a shut-off VM."""

    point: str
    """Its name. Empty if the host does not know it, because an earlier release sent it."""
    host: str
    """The host's name in the records of its recovery points."""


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
    final: FinalPointQuery | None = None
    host: str | None = None
    """The host's name in the records of its recovery points."""


@dataclass(frozen=True)
class _Request:
    sync: SyncReport


@dataclass(frozen=True)
class _Response:
    resend: bool = False


async def send(dial: Dial, offer: Offer, report: SyncReport) -> bool:
    """Send the report. Return whether the receiver needs the final recovery point again.

    Raises DwcpError.
    """
    channel, agreement = await dial_and_negotiate(dial, offer)
    try:
        connection = FrameConnection(channel, agreement, ConnectionRole.REQUEST_FROM_SENDER)
        await connection.send(Ask(body=msgspec.json.encode(_Request(report)).decode()))
        while (frame := await connection.next_frame()) is not None:
            if isinstance(frame, Reply):
                return msgspec.json.decode(frame.body, type=_Response).resend
        raise DwcpError(ErrorCode.CLOSED, "the receiver disconnected before responding")
    except msgspec.DecodeError as error:
        raise DwcpError(ErrorCode.MALFORMED, "the receiver sent an invalid response") from error
    finally:
        channel.close()


def parse(ask: Ask) -> SyncReport | None:
    """Return the report in a request, or None if the request is not a valid report."""
    try:
        return msgspec.json.decode(ask.body, type=_Request).sync
    except (ValueError, RecursionError):
        return None


def acknowledgement(*, resend: bool) -> Reply:
    return Reply(body='{"end":true,"resend":true}' if resend else '{"end":true}')
