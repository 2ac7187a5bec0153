from datetime import UTC, datetime, timedelta

import pytest
import trustme

from dwcp_runtime.process.tls_check import certificates, expires_at, rejection_reason

NOW = datetime.now(UTC).replace(microsecond=0)


@pytest.fixture
def ca():
    return trustme.CA()


def write_certificate(directory, ca, days=30):
    expiry, not_before = NOW + timedelta(days=days), NOW - timedelta(days=60)
    certificate = ca.issue_cert("a.example", not_after=expiry, not_before=not_before)
    (directory / "tls.key").write_bytes(certificate.private_key_pem.bytes())
    (directory / "tls.crt").write_bytes(b"".join(pem.bytes() for pem in certificate.cert_chain_pems))
    return directory


def test_certificate_is_accepted_only_if_its_ca_is_trusted(tmp_path, ca):
    directory, other = write_certificate(tmp_path, ca), trustme.CA()
    pem, other_pem = ca.cert_pem.bytes(), other.cert_pem.bytes()
    assert rejection_reason(directory, pem) is None
    assert rejection_reason(directory, other_pem + b"\nany words\n" + pem) is None
    assert "unable to get" in rejection_reason(directory, other_pem)
    assert certificates(other_pem + b"\nany words\n" + pem) == (other_pem.strip(), pem.strip())


def test_expiry_is_reported_even_for_expired_certificate(tmp_path, ca):
    pem = ca.cert_pem.bytes()
    for days in (30, -1):
        directory = write_certificate(tmp_path, ca, days)
        assert expires_at(directory, pem) == (NOW + timedelta(days=days)).timestamp()
    assert rejection_reason(directory, pem) == "certificate has expired"
    assert expires_at(directory, trustme.CA().cert_pem.bytes()) is None


def test_earlier_ca_expiry_overrides_certificate_expiry(tmp_path, ca):
    intermediate = ca.create_child_ca()
    directory = write_certificate(tmp_path, intermediate, days=400_000)
    expiry = expires_at(directory, ca.cert_pem.bytes())
    assert expiry < (NOW + timedelta(days=400_000)).timestamp()


def test_missing_files_give_a_reason_instead_of_raising(tmp_path, ca):
    assert rejection_reason(tmp_path, ca.cert_pem.bytes())
    assert rejection_reason(write_certificate(tmp_path, ca), b"")
    assert expires_at(tmp_path, b"") is None
