"""Generate keys and sign certificates.

The certificates have the same form as cert-manager's, so a region can switch between the two issuers.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from charts_py.contract.access.certificates import LIFETIME
from dwcp_runtime.operator.decisions.certificate_plan import CA_LIFETIME

BACKDATE: Final = timedelta(minutes=5)
"""Node clocks differ slightly, and a certificate that is not valid yet would be rejected."""


@dataclass(frozen=True, kw_only=True)
class KeyPair:
    """A certificate and its private key, in PEM format."""

    certificate: bytes
    key: bytes


def create_ca(environment: str, region: str, now: float) -> KeyPair:
    """Create a self-signed CA for a region. Every CA gets a unique subject."""
    key, serial = ec.generate_private_key(ec.SECP256R1()), x509.random_serial_number()
    name = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, environment),
            x509.NameAttribute(NameOID.COMMON_NAME, f"{region} {serial % 2**64:016x}"),
        ]
    )
    extensions = {
        x509.BasicConstraints(ca=True, path_length=0): True,
        _key_usage(signs_certificates=True): True,
        x509.SubjectKeyIdentifier.from_public_key(key.public_key()): False,
    }
    return _sign(key, name, extensions, serial, issued_at=now, lifetime=CA_LIFETIME, signed_by=(name, key))


def issue_certificate(ca: KeyPair, names: Collection[str], now: float) -> KeyPair:
    """Issue a certificate for both server and client authentication.

    As the contract specifies, it has no subject, so its subjectAltName is critical (RFC 5280, section
    4.2.1.6).
    """
    issuer, signer = x509.load_pem_x509_certificate(ca.certificate), load_pem_private_key(ca.key, None)
    assert isinstance(signer, ec.EllipticCurvePrivateKey)
    ca_key_id = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    extensions = {
        x509.SubjectAlternativeName([_alternative_name(name) for name in names]): True,
        x509.BasicConstraints(ca=False, path_length=None): True,
        _key_usage(signs_certificates=False): True,
        x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]): False,
        x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(ca_key_id): False,
    }
    key, serial = ec.generate_private_key(ec.SECP256R1()), x509.random_serial_number()
    signed_by = issuer.subject, signer
    return _sign(
        key, x509.Name([]), extensions, serial, issued_at=now, lifetime=LIFETIME, signed_by=signed_by
    )


def _sign(
    key: ec.EllipticCurvePrivateKey,
    subject: x509.Name,
    extensions: Mapping[x509.ExtensionType, bool],
    serial: int,
    *,
    issued_at: float,
    lifetime: timedelta,
    signed_by: tuple[x509.Name, ec.EllipticCurvePrivateKey],
) -> KeyPair:
    """Build and sign a certificate. `extensions` maps each extension to whether it is critical."""
    start, (issuer, signer) = datetime.fromtimestamp(issued_at, UTC), signed_by
    builder = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .serial_number(serial)
        .public_key(key.public_key())
        .not_valid_before(start - BACKDATE)
        .not_valid_after(start + lifetime)
    )
    for extension, critical in extensions.items():
        builder = builder.add_extension(extension, critical=critical)
    return KeyPair(
        certificate=builder.sign(signer, SHA256()).public_bytes(Encoding.PEM),
        key=key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
    )


def _alternative_name(text: str) -> x509.GeneralName:
    """Return a DNS name, or an IP address for members that address each other by IP."""
    try:
        return x509.IPAddress(ip_address(text))
    except ValueError:
        return x509.DNSName(text)


def _key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )
