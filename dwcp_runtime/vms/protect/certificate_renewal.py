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
from dwcp_runtime.process.certificate_names import leaf_certificate, subject_alt_names
from dwcp_runtime.process.tls_files import TlsFiles
from dwcp_runtime.transport.connection.channel import describe_os_error
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.query import renewal
from dwcp_runtime.transport.wire.errors import DwcpError

CHECK_INTERVAL_SECONDS: Final = 3600.0

SHUTDOWN_GRACE_SECONDS: Final = 2.0
"""How long the first look may go on when all else has ended."""

WARNING_INTERVAL_SECONDS: Final = 86400.0
"""What still keeps a certificate from being renewed is told again after that."""

OVERDUE_LIFETIME_DIVISOR: Final = 4
"""A region renews a certificate when a third of its time is left. When less than a quarter is, something is
wrong, and people hear of it."""


@asynccontextmanager
async def auto_renew(
    directory: Path | None, dial: Dial, peer: str, report: Callable[[str], None]
) -> AsyncIterator[None]:
    """Renew the certificate in `folder` for as long as the context lasts, and look at it at least once. None:
    there is none. The others are those of `CertificateRenewer`."""
    if directory is None:
        yield
        return
    renewer = CertificateRenewer(directory, dial, peer, report)
    first_check = asyncio.ensure_future(renewer.check())
    periodic_checks = asyncio.ensure_future(renewer.run(first_check))
    try:
        yield
    finally:
        await asyncio.wait({first_check}, timeout=SHUTDOWN_GRACE_SECONDS)
        for task in (first_check, periodic_checks):
            task.cancel()
        await asyncio.wait({first_check, periodic_checks})


@dataclass
class CertificateRenewer:
    """That of the certificate in `folder`, by the receiver that `dial` reaches and messages call `peer`.
    `say` gets a line for people."""

    directory: Path
    dial: Dial
    peer: str
    report: Callable[[str], None]
    _warned_at: float | None = None

    async def run(self, first_check: asyncio.Future[None]) -> None:
        """Look again and again after the first look."""
        await first_check
        while True:
            await asyncio.sleep(CHECK_INTERVAL_SECONDS)
            await self.check()

    async def check(self) -> None:
        """Fetch the next certificate if there is one. Else copies go on with the one that there is."""
        try:
            current = await asyncio.to_thread(tls_files.read, self.directory)
            if current is None:
                return
            failure = await self._renew(current)
            self._warn_if_overdue(leaf_certificate(current.certificate), failure)
        except (OSError, ValueError):
            # Files that can't be read are told of by whoever connects with them.
            return

    async def _renew(self, current: TlsFiles) -> str | None:
        """Why there is no new one; None if there is."""
        try:
            new = await renewal.request_certificate(self.dial, current, self.peer)
            if new is None or not is_successor(current, new):
                return f"{self.peer} has no newer certificate"
            await asyncio.to_thread(tls_files.write, self.directory, new)
        except renewal.CannotRenewError:
            return f"{self.peer} does not renew certificates"
        except DwcpError as error:
            return error.display_message
        except UserError as error:
            return str(error)
        except ValueError:
            return f"{self.peer} sent an invalid certificate"
        except OSError as error:
            return f"cannot write {error.filename or self.directory}: {describe_os_error(error)}"
        self.report(
            f"renewed this host's certificate; it is valid until {_expiry_date(leaf_certificate(new.certificate))}"
        )
        return None

    def _warn_if_overdue(self, current: x509.Certificate, failure: str | None) -> None:
        now, clock = datetime.now(UTC), asyncio.get_running_loop().time()
        if failure is None or not is_overdue(current, now):
            self._warned_at = None
        elif self._warned_at is None or clock - self._warned_at >= WARNING_INTERVAL_SECONDS:
            self._warned_at = clock
            self.report(
                f"the certificate in {self.directory} expires on {_expiry_date(current)}, and replication stops then. "
                f"Renewal failed: {failure}. Install a new certificate; for a region, use `novacron host`"
            )


def is_successor(current: TlsFiles, new: TlsFiles) -> bool:
    """Whether it takes the place of the present one: for the same names, and not older. ValueError for what
    is no certificate."""
    before, after = leaf_certificate(current.certificate), leaf_certificate(new.certificate)
    return (
        subject_alt_names(before) <= subject_alt_names(after)
        and before.not_valid_before_utc <= after.not_valid_before_utc
    )


def is_overdue(current: x509.Certificate, now: datetime) -> bool:
    expires_at = current.not_valid_after_utc
    return expires_at - now < (expires_at - current.not_valid_before_utc) / OVERDUE_LIFETIME_DIVISOR


def _expiry_date(certificate: x509.Certificate) -> str:
    return f"{certificate.not_valid_after_utc:%Y-%m-%d}"
