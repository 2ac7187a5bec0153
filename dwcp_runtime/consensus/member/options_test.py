from dataclasses import replace
from pathlib import Path

import pytest

from charts_py.contract import names
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions.peer_map import parse
from dwcp_runtime.consensus.member.bootstrap_lock import FileGrant, NoGrant
from dwcp_runtime.consensus.member.lease_grant import LeaseGrant
from dwcp_runtime.consensus.member.options import MemberOptions, check_insecure_member, grant_store_of, placed
from dwcp_runtime.process.api_server import ApiServer

PATTERN = "lab-{i}=10.0.0.{i+1}"
POD = {"POD_NAME": f"{names.CONSENSUS}-2", "POD_NAMESPACE": names.NAMESPACE}


def test_a_pod_needs_no_option():
    me, peers = placed(name=None, peers=None, environment=POD)
    assert me.ordinal == 2
    assert me.host.startswith(f"{names.CONSENSUS}-2.{names.CONSENSUS_HEADLESS}.{names.NAMESPACE}.svc")
    assert peers.members[2] == me


def test_options_go_before_the_environment():
    me, _ = placed(name="lab-1", peers=PATTERN, environment=POD)
    assert me.host == "10.0.0.2"


@pytest.mark.parametrize(
    ("name", "peers", "environment", "said"),
    [
        (None, PATTERN, {}, "pass --name or set POD_NAME"),
        ("lab", PATTERN, {}, "has no ordinal"),
        ("lab-0", None, {}, "pass --peers PATTERN or set POD_NAMESPACE"),
        ("other-0", PATTERN, {}, "not one of the members (lab-0"),
        ("lab-99", PATTERN, {}, "not one of the members"),
        ("lab-0", "lab-{i}", {}, "--peers 'lab-{i}' expands to 'lab-0'"),
    ],
)
def test_a_member_that_is_nowhere_is_refused_with_what_to_do(name, peers, environment, said):
    with pytest.raises(UserError) as caught:
        placed(name=name, peers=peers, environment=environment)
    assert said in str(caught.value)


def test_without_tls_only_loopback_is_listened_on_unless_it_is_forced():
    me, peers = placed(name="lab-0", peers=PATTERN, environment={})
    options = MemberOptions(me=me, peers=peers, tls=None)
    with pytest.raises(UserError, match="--force-insecure"):
        check_insecure_member(options, forced=False)
    check_insecure_member(options, forced=True)
    here, peers = placed(name="lab-0", peers="lab-{i}=127.0.0.{i+1}", environment={})
    check_insecure_member(replace(options, me=here, peers=peers), forced=False)


def test_a_member_with_a_name_listens_everywhere_and_reaches_its_etcd_without_a_name_service():
    me, peers = placed(name=None, peers=None, environment=POD)
    options = MemberOptions(me=me, peers=peers)
    assert options.listen == "0.0.0.0"
    assert options.own_url == "https://127.0.0.1:2379"
    me, peers = placed(name="lab-0", peers="lab-{i}=[fd00::{i+1}]", environment={})
    options = MemberOptions(me=me, peers=peers, tls=None)
    assert options.listen == "[fd00::1]"
    assert options.own_url == "http://[fd00::1]:2379"


PEERS = parse("lab-{i}=127.0.0.{i+1}")
IN_CLUSTER = {"namespace": "novacron", "api_server": ApiServer(url="https://10.0.0.1")}


@pytest.mark.parametrize(
    ("given", "kind"),
    [
        ({"grant": Path("grant")}, FileGrant),
        ({"grant": Path("grant"), **IN_CLUSTER}, FileGrant),
        (IN_CLUSTER, LeaseGrant),
        ({"namespace": "novacron"}, NoGrant),
        ({}, NoGrant),
    ],
)
def test_the_grant_is_the_file_that_was_named_else_the_lease_else_none(given, kind):
    options = MemberOptions(me=PEERS.members[0], peers=PEERS, data=Path("data"), tls=None, **given)
    assert type(grant_store_of(options)) is kind
