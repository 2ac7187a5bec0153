"""Whom a member trusts: authorities, and the names of members in the certificates that these sign.

etcd reads its authorities and names at its start, and its certificate for each connection. When authority and
certificates are replaced at once, an etcd that runs refuses every new certificate, also its own member's, and
no quorum can say who may restart. So each agent restarts such an etcd without asking. Members get the new
files one after another, and must go on talking to each other: the file that etcd gets keeps the authorities
that `ca.crt` has lost for a while.
"""

from __future__ import annotations

import hashlib
import logging
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from dwcp_runtime.consensus.decisions import member_names
from dwcp_runtime.process import logs
from dwcp_runtime.process.certificate_names import CertificateFile
from dwcp_runtime.process.file_stamp import Stamp, stamp
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.process.tls_check import certificates, expires_at, rejection_reason
from dwcp_runtime.process.tls_context import CA_BUNDLE, CERTIFICATE, KEY

OLD_CA_GRACE_SECONDS: Final = 3600.0
"""How long a replaced authority is trusted. Kubernetes brings new files to all pods within some minutes."""

ROLLOUT_SECONDS: Final = 900.0
"""After a certificate begins, until the pods of all members have it, or one of the same kind."""

_OLD_CA_SEPARATOR: Final = b"\n# Replaced at once by those above, and trusted for a while:\n"
"""Stands in the file before the authorities that `ca.crt` no longer has."""

CHECK_INTERVAL_SECONDS: Final = 60.0
"""How often unchanged files are looked at: certificates end by themselves."""

_log = logs.logger("consensus")


class TrustBundle:
    """Keeps the file `path`, which etcd and the agent trust in place of the `ca.crt` in `folder`.

    `hosts` are those of all members, `role` is the name that members of this region alone have. `clock` gives
    seconds since 1970.
    """

    def __init__(
        self,
        tls_dir: Path,
        path: Path,
        *,
        hosts: Iterable[str] = (),
        role: str | None = None,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self.path = path
        self.problem: str | None = None
        """Why no member takes the own certificate; None if all is well."""
        self.expires_at: float | None = None
        """When the own certificate or its authority ends, in seconds since 1970."""
        self._tls_dir = tls_dir
        self._certificate = CertificateFile(tls_dir / CERTIFICATE)
        self._hosts = frozenset(map(member_names.normalize_host, hosts))
        self._role = role
        self._clock = clock
        self._running_bundle = b""
        self._running_names: frozenset[str] | None = None
        self._last_check: tuple[Stamp, float] | None = None

    @property
    def digest(self) -> str | None:
        """SHA-256 of the file; without replaced authorities that of `ca.crt`."""
        try:
            return hashlib.sha256(self.path.read_bytes()).hexdigest()
        except OSError:
            return None

    def members(self) -> frozenset[str]:
        """The names that certificates of members have now."""
        return member_names.allowed_names(self._hosts, self._certificate.names(), role=self._role)

    def names_for_etcd(self) -> frozenset[str]:
        """The same for an etcd that starts now: it can't be told others later, and members may call it that
        have not got their new certificates yet."""
        local_names = self._certificate.names()
        rolled_out = self._clock() - self._certificate.not_before >= ROLLOUT_SECONDS
        return member_names.allowed_names(self._hosts, local_names, role=self._role, rolled_out=rolled_out)

    def record_start(self) -> frozenset[str]:
        """Call it when etcd is started with the file; gives the names that it is to let in."""
        self._running_bundle, self._running_names = self._content(), self.names_for_etcd()
        return self._running_names

    @property
    def accepts_too_many(self) -> bool:
        """Whether the etcd that runs lets in more than it would after a restart."""
        return self._running_names is not None and self.names_for_etcd() < self._running_names

    def refresh(self) -> bool:
        """Bring the file up to date. True if the etcd that runs refuses the own certificate and would take it
        after a restart."""
        try:
            rejects = self._refresh_bundle()
        except OSError as error:
            logs.event(_log, "ca-bundle-not-written", level=logging.ERROR, error=str(error))
            rejects = False
        local_names = self._certificate.names()
        if (
            local_names
            and self._running_names is not None
            and not member_names.matches_any(self._running_names, local_names)
        ):
            reason = "certificate, because it contains none of the allowed member names"
        elif rejects:
            reason = "certificates, because their CA was replaced at the same time"
        else:
            return False
        logs.event(_log, "restarting", level=logging.WARNING, why=f"etcd rejects the new {reason}")
        return True

    def _refresh_bundle(self) -> bool:
        now = self._clock()
        files = stamp([self._tls_dir / name for name in (CERTIFICATE, KEY, CA_BUNDLE)])
        if (
            self._last_check is not None
            and self._last_check[0] == files
            and abs(now - self._last_check[1]) < CHECK_INTERVAL_SECONDS
        ):
            return False
        self._last_check = files, now
        try:
            mounted_cas = (self._tls_dir / CA_BUNDLE).read_bytes()
        except OSError:
            return False
        before, desired = self._content(), self._desired_bundle(mounted_cas, now)
        self.problem = rejection_reason(self._tls_dir, desired)
        self.expires_at = expires_at(self._tls_dir, desired)
        if desired != before and (self.problem is None or not before):
            write_synced(self.path, desired)
        return (
            self.problem is None
            and bool(self._running_bundle)
            and self._rejects_certificate(self._running_bundle)
        )

    def _desired_bundle(self, mounted_cas: bytes, now: float) -> bytes:
        current = self._content()
        trusted = self._running_bundle or current
        missing = [
            each for each in certificates(trusted + b"\n" + current) if each not in certificates(mounted_cas)
        ]
        if not missing:
            return mounted_cas
        if (
            current.startswith(mounted_cas + _OLD_CA_SEPARATOR)
            and now - self.path.stat().st_mtime < OLD_CA_GRACE_SECONDS
        ):
            return current
        if self._rejects_certificate(mounted_cas) or self._rejects_certificate(trusted):
            return mounted_cas + _OLD_CA_SEPARATOR + b"\n".join([*dict.fromkeys(missing), b""])
        return mounted_cas

    def _rejects_certificate(self, bundle: bytes) -> bool:
        return rejection_reason(self._tls_dir, bundle) is not None

    def _content(self) -> bytes:
        try:
            return self.path.read_bytes()
        except OSError:
            return b""
