"""Makes keys and signs certificates. The shape is that of cert-manager's, so either may follow the other."""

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
from dwcp_runtime.operator.decisions.certificate_plan import AUTHORITY_LIFETIME

BACKDATED: Final = timedelta(minutes=5)
"""Clocks of nodes differ by a little, and nobody takes a certificate that begins later."""


@dataclass(frozen=True, kw_only=True)
class Pair:
    """A certificate and its private key, in PEM."""

    certificate: bytes
    key: bytes


def authority(environment: str, region: str, now: float) -> Pair:
    """A new authority of a region, signed by itself. No two have the same name."""
    key, serial = ec.generate_private_key(ec.SECP256R1()), x509.random_serial_number()
    name = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATION_NAME, environment),
            x509.NameAttribute(NameOID.COMMON_NAME, f"{region} {serial % 2**64:016x}"),
        ]
    )
    extensions = {
        x509.BasicConstraints(ca=True, path_length=0): True,
        _usage(signs_certificates=True): True,
        x509.SubjectKeyIdentifier.from_public_key(key.public_key()): False,
    }
    return _signed(key, name, extensions, serial, begin=now, lifetime=AUTHORITY_LIFETIME, by=(name, key))


def certificate(by: Pair, names: Collection[str], now: float) -> Pair:
    """A new certificate, for both sides of a connection. It has no subject, as the contract says; so its
    names are critical (RFC 5280, 4.2.1.6)."""
    issuer, signer = x509.load_pem_x509_certificate(by.certificate), load_pem_private_key(by.key, None)
    assert isinstance(signer, ec.EllipticCurvePrivateKey)
    own = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    extensions = {
        x509.SubjectAlternativeName([_name(name) for name in names]): True,
        x509.BasicConstraints(ca=False, path_length=None): True,
        _usage(signs_certificates=False): True,
        x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]): False,
        x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(own): False,
    }
    key, serial = ec.generate_private_key(ec.SECP256R1()), x509.random_serial_number()
    signed_by = issuer.subject, signer
    return _signed(key, x509.Name([]), extensions, serial, begin=now, lifetime=LIFETIME, by=signed_by)


def _signed(
    key: ec.EllipticCurvePrivateKey,
    subject: x509.Name,
    extensions: Mapping[x509.ExtensionType, bool],
    serial: int,
    *,
    begin: float,
    lifetime: timedelta,
    by: tuple[x509.Name, ec.EllipticCurvePrivateKey],
) -> Pair:
    """extensions: each with whether it is critical."""
    since, (issuer, signer) = datetime.fromtimestamp(begin, UTC), by
    built = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .serial_number(serial)
        .public_key(key.public_key())
        .not_valid_before(since - BACKDATED)
        .not_valid_after(since + lifetime)
    )
    for extension, critical in extensions.items():
        built = built.add_extension(extension, critical=critical)
    return Pair(
        certificate=built.sign(signer, SHA256()).public_bytes(Encoding.PEM),
        key=key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
    )


def _name(text: str) -> x509.GeneralName:
    """A DNS name, or an address where members know each other by theirs."""
    try:
        return x509.IPAddress(ip_address(text))
    except ValueError:
        return x509.DNSName(text)


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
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
