from dataclasses import replace
from pathlib import Path

import pytest

from charts_py.contract import names
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.member.bootstrap_lock import FileGrant, NoGrant
from dwcp_runtime.consensus.member.lease_grant import LeaseGrant
from dwcp_runtime.consensus.member.options import (
    MemberOptions,
    check_insecure_member,
    create_grant_store,
    resolve_member,
)
from dwcp_runtime.process.api_server import ApiServer

PATTERN = "lab-{i}=10.0.0.{i+1}"
POD = {"POD_NAME": f"{names.CONSENSUS}-2", "POD_NAMESPACE": names.NAMESPACE}


def test_pod_environment_supplies_name_and_peers():
    me, peers = resolve_member(name=None, peers=None, environment=POD)
    assert me.ordinal == 2
    assert me.host.startswith(f"{names.CONSENSUS}-2.{names.CONSENSUS_HEADLESS}.{names.NAMESPACE}.svc")
    assert peers.members[2] == me


def test_options_override_the_environment():
    me, _ = resolve_member(name="lab-1", peers=PATTERN, environment=POD)
    assert me.host == "10.0.0.2"


@pytest.mark.parametrize(
    ("name", "peers", "environment", "expected"),
    [
        (None, PATTERN, {}, "pass --name or set POD_NAME"),
        ("lab", PATTERN, {}, "has no ordinal"),
        ("lab-0", None, {}, "pass --peers PATTERN or set POD_NAMESPACE"),
        ("other-0", PATTERN, {}, "not one of the members (lab-0"),
        ("lab-99", PATTERN, {}, "not one of the members"),
        ("lab-0", "lab-{i}", {}, "--peers 'lab-{i}' expands to 'lab-0'"),
    ],
)
def test_missing_or_invalid_name_or_peers_is_rejected_with_a_remedy(name, peers, environment, expected):
    with pytest.raises(UserError) as caught:
        resolve_member(name=name, peers=peers, environment=environment)
    assert expected in str(caught.value)


def test_member_without_tls_must_use_loopback_unless_forced():
    me, peers = resolve_member(name="lab-0", peers=PATTERN, environment={})
    options = MemberOptions(me=me, peers=peers, tls=None)
    with pytest.raises(UserError, match="--force-insecure"):
        check_insecure_member(options, forced=False)
    check_insecure_member(options, forced=True)
    loopback, peers = resolve_member(name="lab-0", peers="lab-{i}=127.0.0.{i+1}", environment={})
    check_insecure_member(replace(options, me=loopback, peers=peers), forced=False)


def test_member_with_a_dns_name_listens_on_all_interfaces_and_dials_loopback():
    me, peers = resolve_member(name=None, peers=None, environment=POD)
    options = MemberOptions(me=me, peers=peers)
    assert options.listen == "0.0.0.0"
    assert options.local_url == "https://127.0.0.1:2379"
    me, peers = resolve_member(name="lab-0", peers="lab-{i}=[fd00::{i+1}]", environment={})
    options = MemberOptions(me=me, peers=peers, tls=None)
    assert options.listen == "[fd00::1]"
    assert options.local_url == "http://[fd00::1]:2379"


PEERS = parse("lab-{i}=127.0.0.{i+1}")
IN_CLUSTER = {"namespace": "novacron", "api_server": ApiServer(url="https://10.0.0.1")}


@pytest.mark.parametrize(
    ("overrides", "kind"),
    [
        ({"grant": Path("grant")}, FileGrant),
        ({"grant": Path("grant"), **IN_CLUSTER}, FileGrant),
        (IN_CLUSTER, LeaseGrant),
        ({"namespace": "novacron"}, NoGrant),
        ({}, NoGrant),
    ],
)
def test_grant_store_prefers_file_then_lease_then_none(overrides, kind):
    options = MemberOptions(me=PEERS.members[0], peers=PEERS, data=Path("data"), tls=None, **overrides)
    assert type(create_grant_store(options)) is kind
