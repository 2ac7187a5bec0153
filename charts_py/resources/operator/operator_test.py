from dataclasses import replace

from charts_py.contract import names
from charts_py.contract.settings.dwcp import Dwcp
from charts_py.contract.settings.platform import Dashboards, Issuer, Security, ServiceMesh, Traces
from charts_py.resources.operator import operator
from tests.lab import lab

REGION = lab()


def of_kind(kind, region=REGION):
    return [manifest for manifest in operator.manifests(region) if manifest["kind"] == kind]


def rules(region=REGION):
    roles = [role for kind in ("ClusterRole", "Role") for role in of_kind(kind, region)]
    return [rule for role in roles for rule in role["rules"]]


def test_novacron_cluster_reports_dashboards_and_only_a_jaeger_that_runs():
    def enabled(**settings):
        monitoring = operator.novacron_cluster(replace(REGION, **settings))["spec"]["monitoring"]
        return [key for key in ("grafana", "jaeger") if monitoring[key]]

    assert enabled() == []
    assert enabled(dashboards=Dashboards()) == ["grafana"]
    assert enabled(traces=Traces()) == ["jaeger"]
    assert enabled(traces=Traces(endpoint="https://otlp.example")) == []


def test_no_permission_is_a_wildcard():
    assert [
        rule for rule in rules() for field in ("apiGroups", "resources", "verbs") if "*" in rule[field]
    ] == []


MEMBER_SECRETS = {names.tls_secret(names.CONSENSUS)}


def test_operator_can_read_or_change_only_the_secrets_that_it_issues():
    touching = [
        rule for rule in rules() if "secrets" in rule["resources"] and set(rule["verbs"]) != {"create"}
    ]

    assert [set(rule["resourceNames"]) for rule in touching] == [
        {*MEMBER_SECRETS, names.tls_secret(names.API), names.tls_secret(names.DWCP), names.DWCP_HOSTS},
        MEMBER_SECRETS,
        {names.OPERATOR_AUTHORITY},
    ]


def test_with_cert_manager_operator_only_creates_the_token_and_reads_the_member_secret():
    signed = replace(REGION, security=Security(certificates="cert-manager", issuer=Issuer(name="ca")))

    assert [rule["verbs"] for rule in rules(signed) if "secrets" in rule["resources"]] == [
        ["create"],
        ["get"],
    ]
    # In a mesh, the sidecars handle certificates for the members.
    without = replace(signed, dwcp=Dwcp(enabled=False), service_mesh=ServiceMesh(enabled=True))
    assert not [rule for rule in rules(without) if "secrets" in rule["resources"]]


def test_cluster_role_is_read_only():
    (role,) = of_kind("ClusterRole")

    verbs = {resource: rule["verbs"] for rule in role["rules"] for resource in rule["resources"]}
    assert verbs == {"storageclasses": ["get"], "nodes": ["list", "watch"]}
