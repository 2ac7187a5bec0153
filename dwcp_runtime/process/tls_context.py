"""Build TLS contexts from a directory of PEM files, and reload them when the files change.

The file names are those of a Kubernetes TLS Secret from cert-manager: `tls.crt` (the certificate chain),
`tls.key`, and `ca.crt` (all trusted CAs).
"""

from __future__ import annotations

import ssl
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names, path_checks
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.process.file_stamp import Stamp, stamp

CERTIFICATE, KEY, CA_BUNDLE = names.TLS_FILES


class TlsFilesError(UserError):
    """The TLS files are unusable. The message names the file, the problem and the remedy."""


@dataclass(frozen=True, kw_only=True)
class TlsContexts:
    """Client and server contexts from the same files. Both use only TLS 1.3 and require a peer certificate.

    Host name verification is off, because peers are identified by the names in their certificates.
    """

    client: ssl.SSLContext
    server: ssl.SSLContext


class TlsDirectory:
    """Reloads a directory's TLS contexts.

    Existing connections keep theirs, and new ones get the latest valid files.
    """

    def __init__(
        self, directory: Path, *, warn: Callable[[TlsFilesError], None], ca_file: Path | None = None
    ) -> None:
        """Load `directory`, or raise TlsFilesError.

        `warn` is called with the error if a later reload fails. `ca_file` replaces `ca.crt` as soon as it
        exists.
        """
        self._directory = directory
        self._ca_file = ca_file
        self._warn = warn
        self._stamp: Stamp = ()
        self._contexts = self._load()

    def contexts(self) -> TlsContexts:
        """Return the contexts for a new connection, reloading the files first if they have changed.

        Unusable files, such as partially written ones, are reported once, and the previous contexts stay in
        use. The files are retried when they change again.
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
                # If the files were replaced during the load, they may not have matched each other, so retry.
                if self._current_stamp() == self._stamp:
                    raise

    def _current_stamp(self) -> Stamp:
        files = [self._directory / name for name in (CERTIFICATE, KEY, CA_BUNDLE)]
        return stamp(files if self._ca_file is None else [*files, self._ca_file])


def load(directory: Path, ca_file: Path | None = None) -> TlsContexts:
    """Build contexts from the three files in `directory`, using `ca_file` instead of `ca.crt` if it exists.

    Raises:
        TlsFilesError: A file is unusable. The message names it.
    """
    trusted = ca_file if ca_file is not None and path_checks.is_file(ca_file) else directory / CA_BUNDLE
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
        # Session tickets are only for resumption, which is not used here, and a client would have to read
        # them first.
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
        # Without a password callback, OpenSSL would prompt on the terminal.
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
