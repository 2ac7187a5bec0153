"""Translate OpenSSL errors into DWCP errors that name the cause and the remedy."""

from __future__ import annotations

import ssl
from typing import Final

from dwcp_runtime.transport.connection.channel import closed_error
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

_VERIFY_ERRORS: Final[dict[int, tuple[str, str]]] = {
    9: ("is not valid yet", "check the clocks on both sides"),
    10: ("has expired", "renew it, and check the clocks on both sides"),
    18: ("is self-signed", "give the peer a certificate signed by a CA in ca.crt"),
    19: ("is signed by a CA that is not in ca.crt", "add that CA to ca.crt on this side"),
    20: ("is signed by a CA that is not in ca.crt", "add that CA to ca.crt on this side"),
    21: ("is signed by a CA that is not in ca.crt", "add that CA to ca.crt on this side"),
    23: ("has been revoked", "issue a new one"),
    26: ("has the wrong extended key usage", "issue it for both server and client authentication"),
}
"""The problem with the peer's certificate and its remedy, by verify code (OpenSSL's x509_vfy.h)."""

_ALERTS: Final[dict[str, tuple[str, str]]] = {
    "CERTIFICATE_EXPIRED": ("because it has expired", "renew it, and check the clocks on both sides"),
    "UNKNOWN_CA": ("because it does not trust the issuing CA", "add that CA to ca.crt on the peer"),
    "CERTIFICATE_REQUIRED": (
        "because none was presented",
        "give this side a certificate, or disable TLS on both sides",
    ),
    "CERTIFICATE_REVOKED": ("because it has been revoked", "issue a new one"),
    "BAD_CERTIFICATE": ("as invalid", "reissue it for both server and client authentication"),
    "CERTIFICATE_UNKNOWN": ("as unacceptable", "see the peer's log for the reason"),
    "UNSUPPORTED_CERTIFICATE": (
        "because of its extended key usage",
        "issue it for both server and client authentication",
    ),
    "ACCESS_DENIED": ("", "see the peer's log for the reason"),
}
"""Why the peer rejected this side's certificate and the remedy, by alert name (RFC 8446, section 6.2)."""

_VERSION_REASONS: Final = ("UNSUPPORTED_PROTOCOL", "ALERT_PROTOCOL_VERSION", "NO_PROTOCOLS_AVAILABLE")
_NO_TLS_REASONS: Final = (
    "WRONG_VERSION_NUMBER",
    "HTTP_REQUEST",
    "HTTPS_PROXY_REQUEST",
    "RECORD_LAYER_FAILURE",
)
_CORRUPT_REASONS: Final = ("DECRYPTION_FAILED_OR_BAD_RECORD_MAC", "ALERT_BAD_RECORD_MAC", "BAD_RECORD_TYPE")

_CORRUPT_AFTER_HANDSHAKE: Final = (*_CORRUPT_REASONS, *_NO_TLS_REASONS, *_VERSION_REASONS, "LENGTH_TOO_LONG")
"""The handshake proves that the peer uses TLS 1.3, so only a damaged record can have these reasons later.
OpenSSL 3.5 reports RECORD_LAYER_FAILURE both for a damaged record and for a peer without TLS.
"""


def from_ssl_error(error: ssl.SSLError, peer: str, *, after_handshake: bool = False) -> DwcpError:
    if isinstance(error, ssl.SSLCertVerificationError):
        problem, advice = _VERIFY_ERRORS.get(
            error.verify_code, (f"is not acceptable ({error.verify_message})", "reissue it")
        )
        return _unauthorised(f"the certificate of {peer} {problem}: {advice}")
    if isinstance(error, ssl.SSLEOFError | ssl.SSLZeroReturnError):
        return closed_error(peer, "was interrupted by the peer or the network")
    name = error.reason or ""
    if "PEER_DID_NOT_RETURN_A_CERTIFICATE" in name:
        return _unauthorised(f"{peer} presented no certificate: give it one signed by a CA in ca.crt")
    for alert, (problem, advice) in _ALERTS.items():
        if name.endswith(f"ALERT_{alert}"):
            return _unauthorised(
                f"{peer} rejected this side's certificate {problem}".rstrip() + f": {advice}"
            )
    corrupt_reasons = _CORRUPT_AFTER_HANDSHAKE if after_handshake else _CORRUPT_REASONS
    if any(marker in name for marker in corrupt_reasons):
        return DwcpError(ErrorCode.CORRUPT, f"a TLS record from or to {peer} was modified in transit")
    if any(marker in name for marker in _VERSION_REASONS):
        return DwcpError(ErrorCode.VERSION, f"{peer} does not support TLS 1.3: upgrade it")
    if any(marker in name for marker in _NO_TLS_REASONS):
        return DwcpError(
            ErrorCode.NOT_DWCP, f"{peer} does not use TLS: use certificates on both sides or on neither"
        )
    return closed_error(
        peer, f"failed with a TLS error: {name.lower().replace('_', ' ') or 'unknown reason'}"
    )


def _unauthorised(message: str) -> DwcpError:
    return DwcpError(ErrorCode.UNAUTHORISED, message)
