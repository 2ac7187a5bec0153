from dataclasses import replace

import pytest

from charts_py.contract.access import certificates
from charts_py.contract.access.certificates import Identity
from charts_py.contract.settings.databases import Redis
from charts_py.contract.settings.dwcp import Host
from charts_py.contract.settings.workloads import Store
from dwcp_runtime.consensus.decisions.callers import CallerKind, classify_caller
from tests.lab import lab

REGION = lab(redis=Redis(), store=Store(hosts=(Host(name="kvm-1.example"),)))
ME = Identity(REGION.environment, REGION.name, "consensus")
MEMBERS = {ME.name}
KINDS = {
    "api": CallerKind.API,
    "consensus": CallerKind.MEMBER,
    "dwcp": CallerKind.PROGRAM,
    "host": CallerKind.PROGRAM,
}


def classify(names, *, members=MEMBERS, me=ME):
    return classify_caller(frozenset(names), members=frozenset(members), me=me)


def requests(region):
    return [*certificates.region_certificates(region), *certificates.host_certificates(region)]


@pytest.mark.parametrize("request_", requests(REGION), ids=lambda each: each.secret)
def test_every_platform_certificate_is_classified_by_its_role(request_):
    roles = [holder.role for holder in certificates.parse_identities(request_.dns_names)]
    assert classify(request_.dns_names) is (KINDS[roles[0]] if roles else CallerKind.PROGRAM)


@pytest.mark.parametrize("request_", requests(replace(REGION, name="lab-2")), ids=lambda each: each.secret)
def test_certificates_of_another_region_get_no_access_despite_a_shared_ca(request_):
    for members in (MEMBERS, {ME.name, "novacron-consensus"}):
        assert classify(request_.dns_names, members=members) in (CallerKind.ELSEWHERE, CallerKind.PROGRAM)


def test_legacy_certificates_without_a_role_are_classified_by_dns_name():
    old = {
        request.app: {name for name in request.dns_names if not certificates.parse_identities([name])}
        for request in certificates.region_certificates(REGION)
    }
    lenient = {*MEMBERS, "novacron-consensus"}
    assert classify(old["novacron-consensus"], members=lenient) is CallerKind.MEMBER
    assert classify(old["novacron-api"]) is CallerKind.API
    assert classify(old["novacron-redis"], members=lenient) is CallerKind.PROGRAM


def test_unknown_certificate_is_classified_as_a_user_program():
    assert classify({"billing.example", "localhost"}) is CallerKind.PROGRAM
