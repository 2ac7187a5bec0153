"""How a host gets its next certificate from the receiver that its last one lets in."""

from __future__ import annotations

import json

from charts_py.contract import names
from dwcp_runtime.process.tls_files import TlsFiles
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, dial_and_greet
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask, Told

_KEY = "renew"


class CannotRenewError(Exception):
    """The receiver has no certificates for hosts."""


async def ask(dial: Dial, present: TlsFiles, peer: str) -> TlsFiles | None:
    """What the receiver, which messages call `peer`, has for this host; None where that is what the host has.
    Raises DwcpError and CannotRenewError."""
    channel, agreement = await dial_and_greet(dial, Offer())
    try:
        if Capability.RENEWAL not in agreement.capabilities:
            raise CannotRenewError
        connection = FrameConnection(channel, agreement, Lane.REQUEST_FROM_SENDER)
        await connection.send(Ask(words=json.dumps({_KEY: present.digest})))
        while (frame := await connection.next_frame()) is not None:
            if isinstance(frame, Told):
                return _files(frame.words, peer)
    finally:
        channel.close()
    raise DwcpError(ErrorCode.CLOSED, f"{peer} disconnected before responding")


def is_question(ask: Ask) -> bool:
    return _digest(ask) is not None


def answer(ask: Ask, newest: TlsFiles | None) -> Told:
    """newest: what there is for the host that asks."""
    found: dict[str, object] = {"end": True}
    if newest is not None and newest.digest != _digest(ask):
        contents = (newest.certificate, newest.key, newest.authorities)
        found |= {name: each.decode() for name, each in zip(names.TLS_FILES, contents, strict=True)}
    return Told(words=json.dumps(found))


def _digest(ask: Ask) -> str | None:
    try:
        found = json.loads(ask.words)[_KEY]
    except (ValueError, KeyError, TypeError):
        return None
    return found if isinstance(found, str) else None


def _files(words: str, peer: str) -> TlsFiles | None:
    try:
        told = json.loads(words)
        if names.TLS_FILES[0] not in told:
            return None
        return TlsFiles(*(told[name].encode() for name in names.TLS_FILES))
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise DwcpError(ErrorCode.MALFORMED, f"{peer} sent an invalid response") from error
