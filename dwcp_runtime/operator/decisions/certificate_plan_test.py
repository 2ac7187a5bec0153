from dataclasses import replace

import pytest
from cryptography import x509

from charts_py.contract.access.certificates import LIFETIME, RENEW_BEFORE
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.decisions.certificate_plan import (
    CA_LIFETIME,
    CA_OVERLAP_SECONDS,
    ROTATE_CA_BEFORE,
    SECRET_PROPAGATION_SECONDS,
    IssueCertificate,
    TlsSecret,
    UpdateCaBundle,
    Wait,
    ca_rotation_reason,
    next_step,
)

NOW = 1_800_000_000.0
DAY = 86400.0
NAMES = ("a.example", "b.example")

OLD_CA, NEW_CA = (certificate_issuer.create_ca("lab", "lab-1", NOW) for _ in range(2))
OLD_CA_PEM, NEW_CA_PEM = OLD_CA.certificate, NEW_CA.certificate


def tls_secret(*, signer=OLD_CA, trusted=OLD_CA_PEM, issued=NOW):
    pair = certificate_issuer.issue_certificate(signer, NAMES, issued)
    return TlsSecret(certificate=pair.certificate, key=pair.key, ca_bundle=trusted, changed_at=NOW)


def step(secret, *, ca=OLD_CA_PEM, now=NOW, ca_trusted=True, dns_names=NAMES):
    return next_step(secret, ca=ca, dns_names=dns_names, now=now, ca_trusted=ca_trusted)


def test_missing_certificate_is_issued_immediately():
    assert step(None) == IssueCertificate(ca_bundle=OLD_CA_PEM, reason="no certificate existed")


@pytest.mark.parametrize("broken", ["certificate", "key"])
def test_invalid_certificate_or_key_is_reissued(broken):
    fields = vars(tls_secret()) | {broken: b"nonsense"}

    assert isinstance(step(TlsSecret(**fields)), IssueCertificate)


def test_certificate_is_renewed_thirty_days_before_expiry():
    secret, renew_at = tls_secret(), NOW + (LIFETIME - RENEW_BEFORE).total_seconds()

    assert step(secret) == Wait(until=renew_at)
    assert isinstance(step(secret, now=renew_at - 1), Wait)
    assert "expires at" in step(secret, now=renew_at).reason


def test_certificate_is_reissued_for_a_missing_name_but_not_for_an_extra_one():
    assert (
        step(tls_secret(), dns_names=(*NAMES, "c.example")).reason
        == "the previous certificate lacked the name c.example"
    )
    assert isinstance(step(tls_secret(), dns_names=NAMES[:1]), Wait)


def test_ca_rotation_distributes_trust_before_reissuing_and_drops_the_old_ca_last():
    first = step(tls_secret(), ca=NEW_CA_PEM)
    assert isinstance(first, UpdateCaBundle)
    assert first.ca_bundle == NEW_CA_PEM + OLD_CA_PEM

    propagating = tls_secret(trusted=first.ca_bundle)
    assert isinstance(step(propagating, ca=NEW_CA_PEM, now=NOW + SECRET_PROPAGATION_SECONDS - 1), Wait)
    later = NOW + SECRET_PROPAGATION_SECONDS
    assert isinstance(step(propagating, ca=NEW_CA_PEM, now=later, ca_trusted=False), Wait)
    second = step(propagating, ca=NEW_CA_PEM, now=later)
    assert second == IssueCertificate(
        ca_bundle=NEW_CA_PEM + OLD_CA_PEM, reason="the previous certificate was signed by another CA"
    )

    signed = tls_secret(signer=NEW_CA, trusted=second.ca_bundle)
    assert step(signed, ca=NEW_CA_PEM) == Wait(until=NOW + CA_OVERLAP_SECONDS)
    third = step(signed, ca=NEW_CA_PEM, now=NOW + CA_OVERLAP_SECONDS)
    assert isinstance(third, UpdateCaBundle)
    assert third.ca_bundle == NEW_CA_PEM
    assert isinstance(step(tls_secret(signer=NEW_CA, trusted=NEW_CA_PEM), ca=NEW_CA_PEM), Wait)


def test_expired_certificate_is_reissued_without_waiting_for_ca_rotation():
    secret = tls_secret(trusted=NEW_CA_PEM + OLD_CA_PEM, issued=NOW - 100 * DAY)

    assert isinstance(step(secret, ca=NEW_CA_PEM, ca_trusted=False), IssueCertificate)


def test_ca_is_rotated_if_its_key_is_wrong_or_a_certificate_could_outlive_it():
    secret = TlsSecret(certificate=OLD_CA.certificate, key=OLD_CA.key, ca_bundle=OLD_CA_PEM, changed_at=NOW)
    due = NOW + (CA_LIFETIME - ROTATE_CA_BEFORE).total_seconds()

    assert ca_rotation_reason(None, NOW) == "no certificate existed"
    assert ca_rotation_reason(replace(secret, key=NEW_CA.key), NOW)
    assert ca_rotation_reason(secret, due - 60) is None
    assert "expires at" in ca_rotation_reason(secret, due)
    assert ROTATE_CA_BEFORE > LIFETIME


def test_ca_subjects_are_unique_even_with_maximum_length_names():
    cas = [certificate_issuer.create_ca("e" * 63, "r" * 31, NOW) for _ in range(2)]

    assert len({x509.load_pem_x509_certificate(pair.certificate).subject for pair in cas}) == 2
