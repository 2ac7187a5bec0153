"""Maintain the CA bundle and the member names that etcd trusts, across certificate rotations.

etcd reads its CAs and allowed names at startup, but reloads its certificate for each connection. If the CA
and the certificates are replaced together, a running etcd rejects every new certificate, including its own
member's, and no quorum is left to coordinate restarts. Each agent therefore restarts such an etcd without
waiting for permission.

Members receive the new files at different times and must still reach each other. The bundle that etcd uses
therefore keeps CAs for a while after they are removed from `ca.crt`.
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
"""How long a replaced CA stays trusted. Kubernetes delivers new files to all pods within a few minutes."""

ROLLOUT_SECONDS: Final = 900.0
"""The time from the start of a certificate's validity until all members have it, or one of the same kind.

A member that starts with a younger certificate, as in every new region, restarts its etcd once at this age.
It then accepts only the region's own members as peers. The members restart one at a time.
"""

_OLD_CA_SEPARATOR: Final = b"\n# Replaced at once by those above, and trusted for a while:\n"
"""In the bundle, this line precedes the CAs that are no longer in `ca.crt`."""

CHECK_INTERVAL_SECONDS: Final = 60.0
"""How often unchanged files are checked again, because certificates expire."""

_log = logs.logger("consensus")


class TrustBundle:
    """Maintains the CA bundle at `path`, which etcd and the agent use instead of `ca.crt` in `tls_dir`.

    `hosts` are the hosts of all members, and `role` is the certificate name that only this region's members
    have. `clock` returns the Unix time in seconds.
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
        """Why members would reject the local certificate, or None if they accept it."""
        self.expires_at: float | None = None
        """The Unix time at which the local certificate or its CA expires."""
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
        """The SHA-256 of the bundle. It equals that of `ca.crt` unless the bundle contains replaced CAs."""
        try:
            return hashlib.sha256(self.path.read_bytes()).hexdigest()
        except OSError:
            return None

    def members(self) -> frozenset[str]:
        """Return the names that currently identify a member's certificate."""
        return member_names.allowed_names(self._hosts, self._certificate.names(), role=self._role)

    def names_for_etcd(self) -> frozenset[str]:
        """Return the member names for an etcd that starts now.

        etcd cannot change them later, so they also cover members that may not have their new certificates
        yet.
        """
        local_names = self._certificate.names()
        rolled_out = self._clock() - self._certificate.not_before >= ROLLOUT_SECONDS
        return member_names.allowed_names(self._hosts, local_names, role=self._role, rolled_out=rolled_out)

    def record_start(self) -> frozenset[str]:
        """Record that etcd is starting with the current bundle, and return the names that it must accept."""
        self._running_bundle, self._running_names = self._content(), self.names_for_etcd()
        return self._running_names

    @property
    def accepts_too_many(self) -> bool:
        """Whether the running etcd accepts more names than it would after a restart."""
        return self._running_names is not None and self.names_for_etcd() < self._running_names

    def refresh(self) -> bool:
        """Update the bundle.

        Return True if etcd rejects the local certificate and a restart would fix that.
        """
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
