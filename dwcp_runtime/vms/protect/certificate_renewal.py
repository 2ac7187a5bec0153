"""Keeps the certificate of this host fresh: the receiver that takes it has the next one.

That is asked once an hour, and not only when the end is near: so a new authority arrives here before the
receiver shows a certificate of it.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from cryptography import x509

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process import tls_files
from dwcp_runtime.process.certificate_names import leaf, names_of
from dwcp_runtime.process.tls_files import TlsFiles
from dwcp_runtime.transport.connection.channel import reason
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.query import renewal
from dwcp_runtime.transport.wire.errors import DwcpError

LOOK_SECONDS: Final = 3600.0

END_SECONDS: Final = 2.0
"""How long the first look may go on when all else has ended."""

SAY_AGAIN_SECONDS: Final = 86400.0
"""What still keeps a certificate from being renewed is told again after that."""

LATE_PART: Final = 4
"""A region renews a certificate when a third of its time is left. When less than a quarter is, something is
wrong, and people hear of it."""


@asynccontextmanager
async def kept(folder: Path | None, dial: Dial, peer: str, say: Callable[[str], None]) -> AsyncIterator[None]:
    """Renew the certificate in `folder` for as long as the context lasts, and look at it at least once. None:
    there is none. The others are those of `Renewal`."""
    if folder is None:
        yield
        return
    own = Renewal(folder, dial, peer, say)
    first = asyncio.ensure_future(own.look())
    keeping = asyncio.ensure_future(own.keep(first))
    try:
        yield
    finally:
        await asyncio.wait({first}, timeout=END_SECONDS)
        for each in (first, keeping):
            each.cancel()
        await asyncio.wait({first, keeping})


@dataclass
class Renewal:
    """That of the certificate in `folder`, by the receiver that `dial` reaches and messages call `peer`.
    `say` gets a line for people."""

    folder: Path
    dial: Dial
    peer: str
    say: Callable[[str], None]
    _told_at: float | None = None

    async def keep(self, first: asyncio.Future[None]) -> None:
        """Look again and again after the first look."""
        await first
        while True:
            await asyncio.sleep(LOOK_SECONDS)
            await self.look()

    async def look(self) -> None:
        """Fetch the next certificate if there is one. Else copies go on with the one that there is."""
        try:
            present = await asyncio.to_thread(tls_files.read, self.folder)
            if present is None:
                return
            why = await self._renew(present)
            self._warn(leaf(present.certificate), why)
        except (OSError, ValueError):
            # Files that can't be read are told of by whoever connects with them.
            return

    async def _renew(self, present: TlsFiles) -> str | None:
        """Why there is no new one; None if there is."""
        try:
            new = await renewal.ask(self.dial, present, self.peer)
            if new is None or not is_next(present, new):
                return f"{self.peer} has no newer certificate"
            await asyncio.to_thread(tls_files.write, self.folder, new)
        except renewal.CannotRenewError:
            return f"{self.peer} does not renew certificates"
        except DwcpError as error:
            return error.told
        except UserError as error:
            return str(error)
        except ValueError:
            return f"{self.peer} sent an invalid certificate"
        except OSError as error:
            return f"cannot write {error.filename or self.folder}: {reason(error)}"
        self.say(f"renewed this host's certificate; it is valid until {_day(leaf(new.certificate))}")
        return None

    def _warn(self, present: x509.Certificate, why: str | None) -> None:
        now, clock = datetime.now(UTC), asyncio.get_running_loop().time()
        if why is None or not is_late(present, now):
            self._told_at = None
        elif self._told_at is None or clock - self._told_at >= SAY_AGAIN_SECONDS:
            self._told_at = clock
            self.say(
                f"the certificate in {self.folder} expires on {_day(present)}, and replication stops then. "
                f"Renewal failed: {why}. Install a new certificate; for a region, use `novacron host`"
            )


def is_next(present: TlsFiles, new: TlsFiles) -> bool:
    """Whether it takes the place of the present one: for the same names, and not older. ValueError for what
    is no certificate."""
    before, after = leaf(present.certificate), leaf(new.certificate)
    return names_of(before) <= names_of(after) and before.not_valid_before_utc <= after.not_valid_before_utc


def is_late(present: x509.Certificate, now: datetime) -> bool:
    end = present.not_valid_after_utc
    return end - now < (end - present.not_valid_before_utc) / LATE_PART


def _day(certificate: x509.Certificate) -> str:
    return f"{certificate.not_valid_after_utc:%Y-%m-%d}"
