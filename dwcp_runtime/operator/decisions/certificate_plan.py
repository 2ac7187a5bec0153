"""Decide when to renew a certificate or rotate the CA, and which CAs each workload trusts in the meantime.

CA rotation has four steps, each derived only from the contents of the Secrets:

1. Create the new CA.
2. Add it to `ca.crt` in every Secret, next to the old CA. The certificates do not change.
3. Once every consumer of a Secret has loaded that bundle, issue a certificate from the new CA.
4. One day later, remove the old CA from `ca.crt`.

A certificate that is in use is therefore never rejected. A CA whose Secret was deleted is replaced in the
same way.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from charts_py.contract.access.certificates import LIFETIME, RENEW_BEFORE
from dwcp_runtime.process.certificate_names import subject_alt_names
from dwcp_runtime.process.tls_check import certificates

CA_LIFETIME: Final = 10 * LIFETIME
"""Much longer than a certificate's lifetime, because a certificate must not outlive its CA."""

ROTATE_CA_BEFORE: Final = 2 * LIFETIME
SECRET_PROPAGATION_SECONDS: Final = 600.0
"""Time allowed for a changed Secret to reach all pods. The kubelet syncs about once a minute."""

CA_OVERLAP_SECONDS: Final = 86400.0
"""How long the old CA stays trusted after the last certificate that it signed was replaced."""


@dataclass(frozen=True, kw_only=True)
class TlsSecret:
    """The contents of a TLS Secret, in PEM format."""

    certificate: bytes
    key: bytes
    ca_bundle: bytes
    """The contents of `ca.crt`: all trusted CAs."""
    changed_at: float
    """Unix timestamp of the last write to the Secret."""


@dataclass(frozen=True, kw_only=True)
class IssueCertificate:
    """Plan step: issue a new certificate with a new key."""

    ca_bundle: bytes
    reason: str


@dataclass(frozen=True, kw_only=True)
class UpdateCaBundle:
    """Plan step: change the trusted CAs, and keep the certificate and key."""

    ca_bundle: bytes
    reason: str


@dataclass(frozen=True, kw_only=True)
class Wait:
    """Plan step: do nothing before the Unix timestamp `until`."""

    until: float


def parse_certificate(pem: bytes) -> x509.Certificate | None:
    """Return the first certificate in `pem`, or None if it cannot be parsed."""
    try:
        return x509.load_pem_x509_certificate(pem)
    except ValueError:
        return None


def expiry_time(certificate: x509.Certificate) -> float:
    """Return the certificate's expiry as a Unix timestamp."""
    return certificate.not_valid_after_utc.timestamp()


def ca_rotation_reason(secret: TlsSecret | None, now: float) -> str | None:
    """Return why the region needs a new CA, or None if the current CA is usable."""
    if secret is None:
        return "no certificate existed"
    ca = parse_certificate(secret.certificate)
    if ca is None or not _key_matches(ca, secret.key):
        return "the Secret had no valid certificate and key pair"
    expires_at = expiry_time(ca)
    if expires_at - now <= ROTATE_CA_BEFORE.total_seconds():
        return f"the previous CA expires at {_format_date(expires_at)}"
    return None


def next_step(
    secret: TlsSecret | None, *, ca: bytes, dns_names: Collection[str], now: float, ca_trusted: bool
) -> IssueCertificate | UpdateCaBundle | Wait:
    """Return the next step for one workload's TLS Secret.

    Args:
        ca: The region's CA certificate, in PEM format.
        dns_names: The names that the certificate must contain.
        ca_trusted: Whether every consumer of the Secret is known to trust its `ca.crt`, or cannot be asked.
    """
    current_ca = _split_bundle(ca)[0]
    certificate = None if secret is None else parse_certificate(secret.certificate)
    if secret is None or certificate is None or not _key_matches(certificate, secret.key):
        other_cas = () if secret is None else _unexpired(secret.ca_bundle, now)
        reason = (
            "no certificate existed" if secret is None else "the Secret had no valid certificate and key pair"
        )
        return IssueCertificate(ca_bundle=_join_bundle(current_ca, *other_cas), reason=reason)
    expires_at = expiry_time(certificate)
    trusted = _split_bundle(secret.ca_bundle)
    if current_ca not in trusted:
        return UpdateCaBundle(
            ca_bundle=_join_bundle(current_ca, *_unexpired(secret.ca_bundle, now)),
            reason="added the region's new CA to ca.crt, because all workloads must trust it before it signs "
            "certificates",
        )
    renewal_reason = _renewal_reason(certificate, current_ca, dns_names, now)
    if renewal_reason is not None:
        propagated_at = secret.changed_at + SECRET_PROPAGATION_SECONDS
        # If the old certificate is already rejected, there is no point in waiting.
        if len(trusted) == 1 or expires_at <= now or (ca_trusted and propagated_at <= now):
            return IssueCertificate(ca_bundle=secret.ca_bundle, reason=renewal_reason)
        return Wait(until=max(propagated_at, now + 10.0))
    renew_at = expires_at - RENEW_BEFORE.total_seconds()
    if len(trusted) > 1:
        overlap_ends_at = secret.changed_at + CA_OVERLAP_SECONDS
        if overlap_ends_at <= now:
            return UpdateCaBundle(
                ca_bundle=_join_bundle(current_ca),
                reason="removed the previous CA from ca.crt, because no certificate signed by it is still in "
                "use",
            )
        return Wait(until=min(renew_at, overlap_ends_at))
    return Wait(until=renew_at)


def _renewal_reason(
    certificate: x509.Certificate, current_ca: bytes, dns_names: Collection[str], now: float
) -> str | None:
    expires_at = expiry_time(certificate)
    if expires_at - now <= RENEW_BEFORE.total_seconds():
        return f"the previous certificate expires at {_format_date(expires_at)}"
    missing = sorted({name.lower() for name in dns_names} - subject_alt_names(certificate))
    if missing:
        return f"the previous certificate lacked the name {missing[0]}"
    issuer = parse_certificate(current_ca)
    if issuer is None or not _is_signed_by(certificate, issuer):
        return "the previous certificate was signed by another CA"
    return None


def _is_signed_by(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True


def _key_matches(certificate: x509.Certificate, key: bytes) -> bool:
    try:
        return load_pem_private_key(key, None).public_key() == certificate.public_key()
    except (ValueError, TypeError):
        return False


def _unexpired(ca_bundle: bytes, now: float) -> tuple[bytes, ...]:
    """Return the certificates in the bundle that have not expired."""
    return tuple(
        pem
        for pem in _split_bundle(ca_bundle)
        if (certificate := parse_certificate(pem)) is not None and expiry_time(certificate) > now
    )


def _split_bundle(pem: bytes) -> tuple[bytes, ...]:
    return tuple(each + b"\n" for each in certificates(pem))


def _join_bundle(*certificates: bytes) -> bytes:
    return b"".join(dict.fromkeys(certificates))


def _format_date(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, UTC).strftime("%Y-%m-%d")
