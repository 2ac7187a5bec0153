"""Test a member with `--mesh-rights`. The tests connect from the sidecar's address and send its header."""

import http.client
import json
import re
from contextlib import ExitStack, closing

import pytest
import trustme
import yaml

from charts_py.contract.schema.load import load
from charts_py.contract.settings.workloads import KeyRight
from dwcp_runtime.consensus.conftest import killing_agents_on_exit
from dwcp_runtime.consensus.decisions.mesh_identity import HEADER
from dwcp_runtime.process.http_port import MAX_UNAUTHENTICATED
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.consensus_api import routes
from tests.fakes.key_client import get, put
from tests.fakes.sidecar import SIDECAR, identity_header

WEB = identity_header("shop", "web")
CART = identity_header("shop", "cart")
API = identity_header("novacron", "novacron-api")
OPERATOR = identity_header("novacron-system", "novacron-operator")

RIGHTS = ("shop/web:write:shop/", "shop/cart:write:shop/", "novacron-api:read:shop/", "auditor:read:")


class MeshLab(CertifiedLab):
    def member_args(self, ordinal):
        return [*super().member_args(ordinal), "--mesh-rights", *(f"--right={each}" for each in RIGHTS)]


@pytest.fixture(scope="module")
def member(tools, tmp_path_factory):
    lab = MeshLab(tools, tmp_path_factory.mktemp("lab"))
    with killing_agents_on_exit(lab):
        authority = trustme.CA()
        lab.trust(authority)
        lab.issue(authority, 0)
        lab.start_cluster(0)
        yield lab


def connect(lab, source=SIDECAR):
    return closing(http.client.HTTPConnection(f"{lab.net}.1", 9090, timeout=30, source_address=(source, 0)))


def exchange(connection, identity, method, path, body=b"1"):
    connection.request(method, path, body, {HEADER: identity} if identity else {})
    response = connection.getresponse()
    return response.status, response.read().decode()


def call(lab, identity, method, path, body=b"1", source=SIDECAR):
    with connect(lab, source) as connection:
        return exchange(connection, identity, method, path, body)


@pytest.mark.parametrize(
    ("identity", "method", "key", "status"),
    [
        (WEB, "PUT", "shop/a", 200),
        (WEB, "PUT", "api/a", 403),
        (WEB, "GET", "api/a", 403),
        (identity_header("other", "web"), "GET", "shop/a", 403),
        (API, "PUT", "api/a", 200),
        (API, "GET", "shop/absent", 404),
        (API, "PUT", "shop/a", 403),
        (identity_header("shop", "novacron-api"), "GET", "api/a", 403),
        (identity_header("shop", "novacron-api"), "GET", "shop/a", 403),
        (identity_header("novacron", "auditor"), "GET", "shop/a", 403),
        (identity_header("novacron", "novacron-operator"), "GET", "shop/a", 403),
        (identity_header("novacron", "novacron-consensus"), "PUT", "other", 200),
    ],
)
def test_service_account_has_only_the_permissions_listed_for_its_namespace(
    member, identity, method, key, status
):
    assert call(member, identity, method, f"/v1/keys/{key}")[0] == status


def test_each_request_on_a_shared_connection_has_its_own_identity(member):
    with connect(member) as connection:
        statuses = [exchange(connection, each, "PUT", "/v1/keys/b")[0] for each in (OPERATOR, WEB, None)]
    assert statuses == [200, 403, 403]


@pytest.mark.parametrize(("identity", "source"), [(OPERATOR, "127.0.0.1"), (None, SIDECAR)])
def test_request_without_a_verified_identity_reaches_only_health_and_status(member, identity, source):
    permitted = {
        path
        for method, path in routes()
        if call(member, identity, method, path.format(key="a", lease="a"), source=source)[0] != 403
    }
    assert permitted == {"/livez", "/ready", "/health", "/status"}


def test_denial_names_the_caller_and_the_entry_to_add(member):
    denial = json.loads(call(member, WEB, "PUT", "/v1/keys/orders/it's%20new")[1])
    assert denial["error"].startswith("the ServiceAccount shop/web is not permitted to change")
    entry = re.search(r"add (\{.*\}) to consensus\.rights", denial["allowed"])[1]
    assert str(load(KeyRight, yaml.safe_load(entry))) == "shop/web:write:orders/it%27s%20new"


def test_only_the_operator_changes_the_membership(member):
    voters = b'{"voters": 1}'
    assert call(member, OPERATOR, "POST", "/v1/members", voters)[0] == 202
    status, denial = call(member, WEB, "POST", "/v1/members", voters)
    assert status == 403
    assert "shop/web" in denial


def test_lease_belongs_to_the_service_account_that_created_it(member):
    lease = json.loads(call(member, WEB, "POST", "/v1/leases", b'{"seconds": 60}')[1])["lease"]
    assert call(member, CART, "DELETE", f"/v1/leases/{lease}", b"")[0] == 403
    assert call(member, WEB, "PUT", f"/v1/leases/{lease}", b"")[0] == 200


def test_sidecar_may_hold_more_connections_than_anonymous_clients(member):
    with ExitStack() as stack:
        connections = [stack.enter_context(connect(member)) for _ in range(MAX_UNAUTHENTICATED + 10)]
        for connection in connections * 2:
            assert exchange(connection, WEB, "GET", "/livez", b"")[0] == 200


@pytest.mark.slow
def test_member_certificate_still_has_full_access_without_the_sidecar(member):
    put(member, 0, "c", b"1")
    assert get(member, 0, "c") == b"1"
    result = member.run("snapshot", "--agent", member.agent_url(0), "--tls", str(member.directory(0)))
    assert result.returncode == 0, result.stderr


@pytest.mark.slow
def test_member_refuses_to_start_if_mesh_rights_would_restrict_nothing(tools, tmp_path, monkeypatch):
    monkeypatch.setenv("NOVACRON_PLAIN_KEYS", "true")
    lab = CertifiedLab(tools, tmp_path)
    result = lab.run(*lab.member_args(0), "--mesh-rights")
    assert result.returncode == 2
    assert "--mesh-rights would restrict nothing" in result.stderr
