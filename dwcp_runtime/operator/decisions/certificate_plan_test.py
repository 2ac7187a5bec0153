from dataclasses import replace

import pytest
from cryptography import x509

from charts_py.contract.access.certificates import LIFETIME, RENEW_BEFORE
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.decisions.certificate_plan import (
    AUTHORITY_LIFETIME,
    OVERLAP_SECONDS,
    REPLACE_AUTHORITY_BEFORE,
    SPREAD_SECONDS,
    Files,
    Issue,
    Keep,
    Trust,
    next_step,
    why_replace_authority,
)

NOW = 1_800_000_000.0
DAY = 86400.0
NAMES = ("a.example", "b.example")

OLD, NEW = (certificate_issuer.authority("lab", "lab-1", NOW) for _ in range(2))
OLDS, NEWS = OLD.certificate, NEW.certificate


def files(*, by=OLD, trusted=OLDS, issued=NOW):
    pair = certificate_issuer.certificate(by, NAMES, issued)
    return Files(certificate=pair.certificate, key=pair.key, authorities=trusted, changed=NOW)


def step(found, *, authority=OLDS, now=NOW, taken_up=True, wanted=NAMES):
    return next_step(found, authority=authority, wanted=wanted, now=now, taken_up=taken_up)


def test_a_workload_without_a_certificate_gets_one_at_once():
    assert step(None) == Issue(authorities=OLDS, why="no certificate existed")


@pytest.mark.parametrize("broken", ["certificate", "key"])
def test_files_that_do_not_belong_together_are_made_anew(broken):
    found = vars(files()) | {broken: b"nonsense"}

    assert isinstance(step(Files(**found)), Issue)


def test_a_certificate_is_left_alone_until_thirty_days_before_its_end():
    found, renew = files(), NOW + (LIFETIME - RENEW_BEFORE).total_seconds()

    assert step(found) == Keep(until=renew)
    assert isinstance(step(found, now=renew - 1), Keep)
    assert "expires at" in step(found, now=renew).why


def test_a_certificate_gets_a_name_that_it_lacks_and_keeps_one_that_it_no_longer_needs():
    assert (
        step(files(), wanted=(*NAMES, "c.example")).why
        == "the previous certificate lacked the name c.example"
    )
    assert isinstance(step(files(), wanted=NAMES[:1]), Keep)


def test_an_authority_is_replaced_without_anybody_refusing_anybody():
    first = step(files(), authority=NEWS)
    assert isinstance(first, Trust)
    assert first.authorities == NEWS + OLDS

    spreading = files(trusted=first.authorities)
    assert isinstance(step(spreading, authority=NEWS, now=NOW + SPREAD_SECONDS - 1), Keep)
    later = NOW + SPREAD_SECONDS
    assert isinstance(step(spreading, authority=NEWS, now=later, taken_up=False), Keep)
    second = step(spreading, authority=NEWS, now=later)
    assert second == Issue(authorities=NEWS + OLDS, why="the previous certificate was signed by another CA")

    signed = files(by=NEW, trusted=second.authorities)
    assert step(signed, authority=NEWS) == Keep(until=NOW + OVERLAP_SECONDS)
    third = step(signed, authority=NEWS, now=NOW + OVERLAP_SECONDS)
    assert isinstance(third, Trust)
    assert third.authorities == NEWS
    assert isinstance(step(files(by=NEW, trusted=NEWS), authority=NEWS), Keep)


def test_a_certificate_that_everybody_refuses_already_waits_for_nothing():
    found = files(trusted=NEWS + OLDS, issued=NOW - 100 * DAY)

    assert isinstance(step(found, authority=NEWS, taken_up=False), Issue)


def test_an_authority_is_replaced_without_its_key_and_long_before_a_certificate_could_outlive_it():
    kept = Files(certificate=OLD.certificate, key=OLD.key, authorities=OLDS, changed=NOW)
    due = NOW + (AUTHORITY_LIFETIME - REPLACE_AUTHORITY_BEFORE).total_seconds()

    assert why_replace_authority(None, NOW) == "no certificate existed"
    assert why_replace_authority(replace(kept, key=NEW.key), NOW)
    assert why_replace_authority(kept, due - 60) is None
    assert "expires at" in why_replace_authority(kept, due)
    assert REPLACE_AUTHORITY_BEFORE > LIFETIME


def test_no_two_authorities_have_the_same_name_however_long_that_is():
    made = [certificate_issuer.authority("e" * 63, "r" * 31, NOW) for _ in range(2)]

    assert len({x509.load_pem_x509_certificate(pair.certificate).subject for pair in made}) == 2
