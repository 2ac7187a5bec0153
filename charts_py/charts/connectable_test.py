from dataclasses import replace
from pathlib import Path

import cdk8s
import cdk8s_plus_35 as kplus
import pytest
import yaml

from charts_py import (
    Api,
    Manifests,
    MissingObjectError,
    Region,
    RegionApp,
    RenderError,
    check,
    load_region,
    render,
)

PLAIN = Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0")
INJECT = "sidecar.istio.io/inject"


@pytest.fixture(scope="module")
def full_region() -> Region:
    """Return a region with the mesh, both databases and tracing."""
    return load_region("production/us-east-1", Path(__file__).parents[2])


def workload(app, namespace="shop", labels=None, kind="Deployment"):
    chart = cdk8s.Chart(app, "shop")
    labels = {"app": "web"} if labels is None else labels
    pod = {"metadata": {"labels": labels}, "spec": {"serviceAccountName": "web", "containers": []}}
    spec = {"jobTemplate": {"spec": {"template": pod}}} if kind == "CronJob" else {"template": pod}
    metadata = {"name": "web", **({"namespace": namespace} if namespace else {})}
    manifest = {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}
    return chart, Manifests(chart, "web", [manifest])


def specs(chart, kind):
    objects = (each for _, each in render(chart) if each["kind"] == kind)
    return {f"{each['metadata']['namespace']}/{each['metadata']['name']}": each["spec"] for each in objects}


def test_ingress_is_opened_and_unrestricted_pods_get_no_egress_policy():
    app = RegionApp(PLAIN)
    chart, web = workload(app)
    app.core.consensus.allow_from(web)
    app.core.consensus.allow_from(web)
    source = {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "shop"}},
        "podSelector": {"matchLabels": {"app": "web"}},
    }
    assert specs(chart, "NetworkPolicy") == {
        "novacron/novacron-consensus-from-web.deployment.shop": {
            "podSelector": {"matchLabels": {"app": "novacron-consensus"}},
            "policyTypes": ["Ingress"],
            "ingress": [{"from": [source], "ports": [{"protocol": "TCP", "port": 9090}]}],
        }
    }
    assert not specs(chart, "AuthorizationPolicy")


@pytest.mark.parametrize(
    ("namespace", "egress", "expected"),
    [("novacron", None, [8080, 53, 53]), ("novacron", False, []), ("shop", True, [8080, 53, 53])],
)
def test_egress_is_opened_under_a_default_deny_or_on_request(namespace, egress, expected):
    app = RegionApp(PLAIN)
    chart, web = workload(app, namespace)
    app.core.api.allow_from(web, egress=egress)
    rules = [rule for spec in specs(chart, "NetworkPolicy").values() for rule in spec.get("egress", ())]
    assert [port["port"] for rule in rules for port in rule["ports"]] == expected


def test_mesh_client_gets_authorization_and_a_sidecar(full_region):
    app = RegionApp(full_region)
    chart, web = workload(app, kind="CronJob")
    app.core.api.allow_from(web, egress=True)
    (rule,) = specs(chart, "AuthorizationPolicy")["novacron/novacron-api-from-web.cronjob.shop"]["rules"]
    assert rule == {
        "from": [{"source": {"principals": ["cluster.local/ns/shop/sa/web"]}}],
        "to": [{"operation": {"ports": ["8080"]}}],
    }
    pod = specs(chart, "CronJob")["shop/web"]["jobTemplate"]["spec"]["template"]
    assert pod["metadata"]["labels"][INJECT] == "true"
    assert "15012" in str(specs(chart, "NetworkPolicy")["shop/web.cronjob-to-novacron-api"])


def test_policies_of_every_component_select_existing_pods_and_ports(full_region):
    app = RegionApp(full_region)
    chart, web = workload(app, "novacron")
    core = app.core
    for server in (
        core.api,
        core.consensus,
        core.postgresql,
        core.redis,
        app.dwcp.dwcp,
        app.monitoring.traces,
    ):
        server.allow_from(web)
    assert (len(specs(chart, "NetworkPolicy")), len(specs(chart, "AuthorizationPolicy"))) == (12, 2)
    assert [
        each.rule
        for each in check(app)
        if each.object.kind.endswith("Policy") and each.rule != "mesh-principal-missing"
    ] == ["consensus-client-unlisted"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"namespace": ""}, "has no namespace"),
        ({"labels": {}}, "has no pod labels"),
        ({"kind": "Pod"}, "has no pod labels"),
        ({"labels": {INJECT: "false"}}, "requires mesh mutual TLS"),
    ],
)
def test_workload_that_cannot_be_selected_is_refused(options, message):
    app = RegionApp(replace(PLAIN, service_mesh=replace(PLAIN.service_mesh, enabled=True)))
    chart, web = workload(app, **options)
    with pytest.raises(ValueError, match=message):
        app.core.api.allow_from(web)
    assert len(render(chart)) == 1


def test_workload_that_loses_its_labels_later_fails_synthesis():
    app = RegionApp(PLAIN)
    chart, web = workload(app)
    app.core.api.allow_from(web)
    cdk8s.ApiObject.of(web).add_json_patch(cdk8s.JsonPatch.remove("/spec/template/metadata/labels"))
    with pytest.raises(RenderError, match="has no pod labels"):
        render(chart)


def test_disabled_component_is_refused():
    app = RegionApp(PLAIN)
    with pytest.raises(MissingObjectError, match="not enabled in lab/lab-1"):
        app.core.redis.allow_from(workload(app)[1])


MESH = replace(PLAIN, service_mesh=replace(PLAIN.service_mesh, enabled=True))


@pytest.mark.slow
def test_policies_are_the_same_in_every_call_order():
    def build(order):
        chart = cdk8s.Chart(cdk8s.App(), "shop", namespace="shop")
        api = Api(cdk8s.Chart(chart.node.root, "platform"), "api", region=MESH)
        web, database = kplus.Deployment(chart, "web"), kplus.Deployment(chart, "database")
        database.add_container(image="database", port_number=5432)
        account = cdk8s.JsonPatch.add("/spec/template/spec/serviceAccountName", "web")
        steps = (
            lambda: api.allow_from(web),
            lambda: web.add_container(image="web"),
            lambda: web.connections.allow_to(database),
            lambda: cdk8s.ApiObject.of(web).add_json_patch(account),
        )
        for position in order:
            steps[position]()
        return [specs(chart, kind) for kind in ("NetworkPolicy", "AuthorizationPolicy", "Deployment")]

    # `allow_from` takes each position once.
    first, *others = map(build, [(1, 2, 3, 0), (3, 1, 0, 2), (2, 0, 3, 1), (0, 1, 2, 3)])
    assert [name for name in first[0] if name.endswith("-to-novacron-api")]
    assert "cluster.local/ns/shop/sa/web" in str(first[1])
    assert others == [first] * 3


@pytest.mark.parametrize("step", [1, -1])
def test_egress_policy_of_one_connection_does_not_block_another(step):
    app = RegionApp(PLAIN)
    chart, web = workload(app)
    for server, egress in [(app.core.api, None), (app.core.consensus, True), (app.core.consensus, None)][
        ::step
    ]:
        server.allow_from(web, egress=egress)
    assert {name for name in specs(chart, "NetworkPolicy") if name.startswith("shop/")} == {
        "shop/web.deployment-to-novacron-api",
        "shop/web.deployment-to-novacron-consensus",
    }


def test_patched_policy_follows_later_changes_in_plain_synth():
    app = cdk8s.App()
    api = Api(cdk8s.Chart(app, "platform"), "api", region=PLAIN)
    _, web = workload(app)
    cdk8s.ApiObject.of(api.allow_from(web)).metadata.add_label("audit", "yes")
    cdk8s.ApiObject.of(web).add_json_patch(cdk8s.JsonPatch.add("/spec/template/metadata/labels/app", "new"))
    (policy,) = (item for item in yaml.safe_load_all(app.synth_yaml()) if item["kind"] == "NetworkPolicy")
    assert policy["metadata"]["labels"] == {"audit": "yes"}
    assert policy["spec"]["ingress"][0]["from"][0]["podSelector"] == {"matchLabels": {"app": "new"}}


def test_returned_construct_has_the_egress_policy():
    app = RegionApp(PLAIN)
    policies = app.core.api.allow_from(workload(app, "novacron")[1])
    assert len(policies.objects("NetworkPolicy")) == 2
