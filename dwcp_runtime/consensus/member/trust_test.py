import hashlib
import os

import pytest
import trustme

from dwcp_runtime.consensus.member.trust import CHECK_INTERVAL_SECONDS, OLD_CA_GRACE_SECONDS, TrustBundle
from dwcp_runtime.process.tls_check import certificates
from tests.fakes.clock import Clock

OLD, NEW = trustme.CA(), trustme.CA()


class FakeMember:
    """A certificate directory and the trust bundle of the member that uses it."""

    def __init__(self, root, clock):
        self.tls_dir, self.clock = root / "tls", clock
        self.tls_dir.mkdir()
        self.issue(OLD)
        self.mount_cas(OLD)
        self.trust = TrustBundle(self.tls_dir, root / "trusted.crt", clock=clock)
        assert self.refresh() is False
        self.trust.record_start()

    def issue(self, ca):
        certificate = ca.issue_cert("a.example")
        (self.tls_dir / "tls.key").write_bytes(certificate.private_key_pem.bytes())
        (self.tls_dir / "tls.crt").write_bytes(certificate.cert_chain_pems[0].bytes())

    def mount_cas(self, *cas):
        self.pem = b"".join(ca.cert_pem.bytes() for ca in cas)
        (self.tls_dir / "ca.crt").write_bytes(self.pem)

    def refresh(self):
        """Refresh the bundle. If it changed, set its modification time from the fake clock."""
        before = self.trust.digest
        needs_restart = self.trust.refresh()
        if self.trust.digest != before:
            os.utime(self.trust.path, (self.clock(), self.clock()))
        return needs_restart

    def trusted(self):
        return set(certificates(self.trust.path.read_bytes()))


def pem(*cas):
    return {each.cert_pem.bytes().strip() for each in cas}


@pytest.fixture
def member(tmp_path):
    return FakeMember(tmp_path, Clock(2_000_000_000.0))


def test_bundle_equals_the_mounted_ca_when_nothing_changed(member):
    assert member.trusted() == pem(OLD)
    assert member.trust.digest == hashlib.sha256(member.pem).hexdigest()
    assert member.trust.problem is None
    assert member.trust.expires_at is not None


def test_simultaneous_ca_and_certificate_rotation_restarts_and_keeps_the_old_ca(member):
    member.mount_cas(NEW)
    member.issue(NEW)
    assert member.refresh() is True
    assert member.trusted() == pem(OLD, NEW)
    member.trust.record_start()
    member.clock.now += OLD_CA_GRACE_SECONDS - 1
    assert member.refresh() is False
    assert member.trusted() == pem(OLD, NEW)
    member.clock.now += CHECK_INTERVAL_SECONDS
    assert member.refresh() is False
    assert member.trusted() == pem(NEW)


@pytest.mark.parametrize("first", ["name", "issue"])
def test_ca_and_certificate_may_arrive_in_either_order(member, first):
    steps = {"name": lambda: member.mount_cas(NEW), "issue": lambda: member.issue(NEW)}
    steps.pop(first)()
    assert member.refresh() is False
    (last,) = steps.values()
    last()
    assert member.refresh() is True
    assert member.trusted() == pem(OLD, NEW)


def test_staged_ca_rotation_needs_no_forced_restart_and_keeps_no_old_ca(member):
    for trusted, issuer in [((NEW, OLD), OLD), ((NEW, OLD), NEW), ((NEW,), NEW)]:
        member.mount_cas(*trusted)
        member.issue(issuer)
        assert member.refresh() is False
        assert member.trusted() == pem(*trusted)
        member.trust.record_start()


def test_agent_started_after_ca_rotation_still_trusts_the_old_ca(member):
    member.mount_cas(NEW)
    member.issue(NEW)
    later = TrustBundle(member.tls_dir, member.trust.path, clock=member.clock)
    assert later.refresh() is False
    assert member.trusted() == pem(OLD, NEW)


def test_untrusted_local_certificate_is_reported_without_a_restart(member):
    member.issue(NEW)
    assert member.refresh() is False
    assert "unable to get" in member.trust.problem
    assert member.trusted() == pem(OLD)
    (member.tls_dir / "ca.crt").unlink()
    assert member.refresh() is False
    assert member.trusted() == pem(OLD)
