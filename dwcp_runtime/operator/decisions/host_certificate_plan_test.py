from dataclasses import replace

import pytest
from cryptography import x509

from charts_py.contract import names
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.decisions.certificate_plan import (
    IssueCertificate,
    TlsSecret,
    UpdateCaBundle,
    Wait,
    next_step,
)
from dwcp_runtime.operator.decisions.host_certificate_plan import all_hosts_trust, plan_host_certificates

NOW = 1_800_000_000.0
HOUR = 3600.0
OLD_CA = certificate_issuer.create_ca("lab", "lab-1", NOW - 1000 * HOUR)
HOST_1, HOST_2 = "kvm-1.example", "kvm-2.example"


def tls_secret(name, signer=OLD_CA, now=NOW):
    pair = certificate_issuer.issue_certificate(signer, [name], now)
    return TlsSecret(certificate=pair.certificate, key=pair.key, ca_bundle=signer.certificate, changed_at=now)


def host_entries(host, secret):
    contents = (secret.certificate, secret.key, secret.ca_bundle)
    return {names.host_file(host, file): each for file, each in zip(names.TLS_FILES, contents, strict=True)}


def is_trusted(certificate, ca_bundle):
    """Return whether the certificate's issuer is in the CA bundle."""
    parsed = x509.load_pem_x509_certificate(certificate)
    return parsed.issuer in [each.subject for each in x509.load_pem_x509_certificates(ca_bundle)]


def test_plan_issues_only_missing_host_certificates_and_drops_keys_of_removed_hosts():
    data = host_entries(HOST_1, tls_secret(HOST_1)) | {"kvm-3.example.tls.key": b""}
    plan = plan_host_certificates(
        data,
        {HOST_1: [HOST_1], HOST_2: [HOST_2]},
        agent_secret=tls_secret("agents"),
        ca=OLD_CA.certificate,
        now=NOW,
    )
    assert {host: type(step) for host, step in plan.steps.items()} == {HOST_2: IssueCertificate}
    assert plan.stale_keys == ("kvm-3.example.tls.key",)


@pytest.mark.slow
def test_hourly_polling_hosts_and_agents_trust_each_other_throughout_ca_rotation():
    new_ca = certificate_issuer.create_ca("lab", "lab-1", NOW)
    agents, data, fetched = (
        tls_secret("agents"),
        host_entries(HOST_1, tls_secret(HOST_1)),
        host_entries(HOST_1, tls_secret(HOST_1)),
    )
    hosts = {HOST_1: [HOST_1]}
    for minute in range(0, 5 * 24 * 60, 10):
        now = NOW + 60.0 * minute
        if minute == 12 * 60:
            # Add a host in the middle of the rotation. Its first certificate must be accepted too.
            hosts[HOST_2] = [HOST_2]
        may_sign = all_hosts_trust(new_ca.certificate, data, hosts, now)
        step = next_step(agents, ca=new_ca.certificate, dns_names=["agents"], now=now, ca_trusted=may_sign)
        if isinstance(step, IssueCertificate):
            agents = replace(tls_secret("agents", new_ca, now), ca_bundle=step.ca_bundle)
        elif isinstance(step, UpdateCaBundle):
            agents = replace(agents, ca_bundle=step.ca_bundle, changed_at=now)
        plan = plan_host_certificates(data, hosts, agent_secret=agents, ca=new_ca.certificate, now=now)
        for host, host_step in plan.steps.items():
            secret = tls_secret(host, new_ca, now) if isinstance(host_step, IssueCertificate) else None
            data |= host_entries(host, replace(secret, ca_bundle=host_step.ca_bundle)) if secret else {}
            data[names.host_file(host, "ca.crt")] = host_step.ca_bundle
        if minute % 60 == 50 or (HOST_2 in hosts and names.host_file(HOST_2, "ca.crt") not in fetched):
            fetched = dict(data)
        for host in hosts:
            assert is_trusted(agents.certificate, fetched[names.host_file(host, "ca.crt")]), minute
            assert is_trusted(fetched[names.host_file(host, "tls.crt")], agents.ca_bundle), minute
    assert agents.ca_bundle == data[names.host_file(HOST_1, "ca.crt")] == new_ca.certificate
    assert isinstance(step, Wait)
    assert not plan.steps
