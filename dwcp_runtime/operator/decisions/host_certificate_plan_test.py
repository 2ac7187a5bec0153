from dataclasses import replace

import pytest
from cryptography import x509

from charts_py.contract import names
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.decisions.certificate_plan import Files, Issue, Keep, Trust, next_step
from dwcp_runtime.operator.decisions.host_certificate_plan import all_trust, host_plan

NOW = 1_800_000_000.0
HOUR = 3600.0
OLD = certificate_issuer.authority("lab", "lab-1", NOW - 1000 * HOUR)
ONE, TWO = "kvm-1.example", "kvm-2.example"


def files(name, by=OLD, now=NOW):
    pair = certificate_issuer.certificate(by, [name], now)
    return Files(certificate=pair.certificate, key=pair.key, authorities=by.certificate, changed=now)


def stored(host, found):
    contents = (found.certificate, found.key, found.authorities)
    return {names.host_file(host, file): each for file, each in zip(names.TLS_FILES, contents, strict=True)}


def signed(certificate, authorities):
    """Whether who trusts these takes the certificate."""
    found = x509.load_pem_x509_certificate(certificate)
    return found.issuer in [each.subject for each in x509.load_pem_x509_certificates(authorities)]


def test_each_host_gets_what_is_due_for_it_alone_and_only_what_is_nobodys_goes():
    data = stored(ONE, files(ONE)) | {"kvm-3.example.tls.key": b""}
    plan = host_plan(
        data, {ONE: [ONE], TWO: [TWO]}, agents=files("agents"), authority=OLD.certificate, now=NOW
    )
    assert {host: type(step) for host, step in plan.steps.items()} == {TWO: Issue}
    assert plan.gone == ("kvm-3.example.tls.key",)


@pytest.mark.slow
def test_while_an_authority_is_replaced_hosts_that_look_once_an_hour_and_the_store_never_refuse_each_other():
    new = certificate_issuer.authority("lab", "lab-1", NOW)
    agents, data, taken = files("agents"), stored(ONE, files(ONE)), stored(ONE, files(ONE))
    wanted = {ONE: [ONE]}
    for minute in range(0, 5 * 24 * 60, 10):
        now = NOW + 60.0 * minute
        if minute == 12 * 60:
            # One more host in the middle of it: what it gets at once is good, too.
            wanted[TWO] = [TWO]
        may_sign = all_trust(new.certificate, data, wanted, now)
        step = next_step(agents, authority=new.certificate, wanted=["agents"], now=now, taken_up=may_sign)
        if isinstance(step, Issue):
            agents = replace(files("agents", new, now), authorities=step.authorities)
        elif isinstance(step, Trust):
            agents = replace(agents, authorities=step.authorities, changed=now)
        plan = host_plan(data, wanted, agents=agents, authority=new.certificate, now=now)
        for host, due in plan.steps.items():
            found = files(host, new, now) if isinstance(due, Issue) else None
            data |= stored(host, replace(found, authorities=due.authorities)) if found else {}
            data[names.host_file(host, "ca.crt")] = due.authorities
        if minute % 60 == 50 or (TWO in wanted and names.host_file(TWO, "ca.crt") not in taken):
            taken = dict(data)
        for host in wanted:
            assert signed(agents.certificate, taken[names.host_file(host, "ca.crt")]), minute
            assert signed(taken[names.host_file(host, "tls.crt")], agents.authorities), minute
    assert agents.authorities == data[names.host_file(ONE, "ca.crt")] == new.certificate
    assert isinstance(step, Keep)
    assert not plan.steps
