"""TLS contexts from a folder of PEM files, loaded again when the files change.

The names are those of a Kubernetes TLS Secret as cert-manager writes it: `tls.crt` with the chain, `tls.key`,
`ca.crt` with every authority whose certificates are trusted.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process.file_stamp import Stamp, stamp

CERTIFICATE, KEY, CA_BUNDLE = names.TLS_FILES


class TlsFilesError(UserError):
    """Files that cannot be used. The text says which, why, and what is needed."""


@dataclass(frozen=True, kw_only=True)
class TlsContexts:
    """The two sides' contexts made from the same files: TLS 1.3 only, both demand a certificate.

    Host names are not compared with certificates: peers are known by the names in their certificates.
    """

    client: ssl.SSLContext
    server: ssl.SSLContext


class TlsDirectory:
    """The contexts of a folder. Connections that exist keep theirs; new ones get the newest that works."""

    def __init__(
        self, directory: Path, *, warn: Callable[[TlsFilesError], None], ca_file: Path | None = None
    ) -> None:
        """Load `folder`; raises TlsFilesError. `warn` gets what is wrong with later files. `authorities`: a
        file that takes the place of `ca.crt` as soon as it is there."""
        self._directory = directory
        self._ca_file = ca_file
        self._warn = warn
        self._stamp: Stamp = ()
        self._contexts = self._load()

    def contexts(self) -> TlsContexts:
        """The contexts for a new connection. Looks at the files' times, and loads them if they changed.

        Files that cannot be used, such as half-written ones, are reported once and leave the previous
        contexts in force; they are tried again when they change again.
        """
        if self._current_stamp() != self._stamp:
            try:
                self._contexts = self._load()
            except TlsFilesError as error:
                self._warn(
                    TlsFilesError(f"{error}; the previous certificates remain in use until this is fixed")
                )
        return self._contexts

    def _load(self) -> TlsContexts:
        while True:
            self._stamp = self._current_stamp()
            try:
                return load(self._directory, self._ca_file)
            except TlsFilesError:
                # Files that were exchanged meanwhile don't fit each other.
                if self._current_stamp() == self._stamp:
                    raise

    def _current_stamp(self) -> Stamp:
        files = [self._directory / name for name in (CERTIFICATE, KEY, CA_BUNDLE)]
        return stamp(files if self._ca_file is None else [*files, self._ca_file])


def load(directory: Path, ca_file: Path | None = None) -> TlsContexts:
    """Contexts from the three files of `folder`, with `authorities` in place of `ca.crt` if it is there.
    Raises TlsFilesError, which names the bad file."""
    trusted = ca_file if ca_file is not None and ca_file.is_file() else directory / CA_BUNDLE
    return TlsContexts(
        client=_context(ssl.PROTOCOL_TLS_CLIENT, directory, trusted),
        server=_context(ssl.PROTOCOL_TLS_SERVER, directory, trusted),
    )


def _context(protocol: int, directory: Path, ca_file: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(protocol)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_REQUIRED
    if protocol == ssl.PROTOCOL_TLS_SERVER:
        # Tickets are for resuming a session, which nobody does here. A client would have to read them first.
        context.num_tickets = 0
    try:
        for name in (CERTIFICATE, KEY, CA_BUNDLE):
            (directory / name).read_bytes()
    except OSError as error:
        raise _unusable(directory / name, (error.strerror or "unreadable").lower()) from error
    try:
        context.load_verify_locations(cafile=ca_file)
    except (ssl.SSLError, OSError) as error:
        raise _unusable(ca_file, "it contains no PEM certificate") from error
    try:
        # Without a password OpenSSL would ask for one on the terminal.
        context.load_cert_chain(directory / CERTIFICATE, directory / KEY, password=_no_password)
    except _EncryptedKeyError as error:
        raise _unusable(
            directory / KEY, "it is encrypted, and password-protected keys are not supported"
        ) from error
    except (ssl.SSLError, OSError) as error:
        if isinstance(error, ssl.SSLError) and error.reason == "KEY_VALUES_MISMATCH":
            raise _unusable(directory / KEY, f"it does not match {CERTIFICATE}") from error
        raise _unusable(directory / CERTIFICATE, f"it or {KEY} is not a complete PEM file") from error
    return context


class _EncryptedKeyError(Exception):
    pass


def _no_password() -> str:
    raise _EncryptedKeyError


def _unusable(file: Path, reason: str) -> TlsFilesError:
    return TlsFilesError(
        f"{file} cannot be used: {reason}. The --tls directory must contain {CERTIFICATE}, {KEY} and "
        f"{CA_BUNDLE} in PEM format, like a Secret written by cert-manager"
    )
