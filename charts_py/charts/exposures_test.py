"""`Mesh.expose` in one region: its objects, its policies, its errors, and the rules that guard its host."""

from dataclasses import replace

import cdk8s
import cdk8s_plus_35 as kplus
import pytest
import yaml

from charts_py import Manifests, MissingObjectError, Region, RegionApp, check, final_objects
from charts_py.contract.exposure import host_name
from charts_py.contract.settings.add_ons import AddOns
from charts_py.contract.settings.platform import Dns, Issuer, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.network import dns
from tests.fakes.exposed_fleet import HOST, default_deny, gateway, manifest, team_objects, virtual_service
from tests.harness.toolchain import BINARIES

API_HOST = "api.example.org"
REGION = Region(
    environment="lab",
    name="one",
    cluster="one",
    version="3.7.0",
    service_mesh=ServiceMesh(enabled=True),
    dns=Dns(provider="route53", issuer=Issuer(name="letsencrypt")),
    add_ons=AddOns(),
)
FROM_GATEWAY = {"from": [{"source": {"namespaces": ["istio-system"]}}]}


def team(app, name, *extra):
    return Manifests(cdk8s.Chart(app, name), "objects", [*team_objects(name), *extra]).object("Service")


def exposed(*extra, region=REGION, **options):
    app = RegionApp(region)
    route = app.core.mesh.expose(team(app, "shop", *extra), **{"host": HOST, **options})
    return app, route


def specs(app, kind, prefix):
    objects = final_objects(app)
    return [
        each["spec"]
        for each in objects
        if each["kind"] == kind and each["metadata"]["name"].startswith(prefix)
    ]


def findings(app, *rules):
    return [(each.rule, each.object.kind, each.object.namespace) for each in check(app) if each.rule in rules]


def test_call_yields_a_valid_chain_from_the_certificate_to_the_service():
    app, route = exposed(*default_deny("shop"), path="/api")

    (certificate,) = specs(app, "Certificate", "novacron-host")
    (served,) = specs(app, "Gateway", "novacron-host")
    (claim,) = specs(app, "VirtualService", "novacron-claim")
    (own,) = specs(app, "VirtualService", claim["http"][0]["delegate"]["name"])
    assert (certificate["dnsNames"], certificate["issuerRef"]["name"]) == ([HOST], "letsencrypt")
    assert served["servers"][0]["tls"]["credentialName"] == certificate["secretName"]
    assert [server["hosts"] for server in served["servers"]] == [[f"./{HOST}"]] * 2
    assert claim["http"][0]["match"] == [{"uri": {"exact": "/api"}}, {"uri": {"prefix": "/api/"}}]
    assert own["http"][0]["route"] == [
        {"destination": {"host": "web.shop.svc.cluster.local", "port": {"number": 80}}}
    ]
    assert route.url == f"https://{HOST}/api"
    assert [each for each in check(app) if each.object.name not in ("web", "shop")] == []


def test_service_of_cdk8s_plus_is_read_at_synthesis():
    app = RegionApp(REGION)
    service = kplus.Service(cdk8s.Chart(app, "shop", namespace="shop"), "web")

    app.core.mesh.expose(service, host=HOST)
    service.bind(8000)

    (route,) = specs(app, "VirtualService", "expose")
    assert route["http"][0]["route"][0]["destination"]["port"] == {"number": 8000}


def test_yaml_file_stands_for_its_only_service(tmp_path):
    (tmp_path / "shop.yaml").write_text(yaml.safe_dump_all(team_objects("shop")))
    app = RegionApp(REGION)

    app.core.mesh.expose(
        cdk8s.Include(cdk8s.Chart(app, "shop"), "all", url=str(tmp_path / "shop.yaml")), host=HOST
    )

    assert len(specs(app, "VirtualService", "expose")) == 1


@pytest.mark.tools
def test_helm_release_stands_for_its_only_service(tmp_path):
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    service = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}"
    (tmp_path / "templates/service.yaml").write_text(service)
    app = RegionApp(REGION)
    chart = cdk8s.Chart(app, "shop", namespace="shop")

    app.core.mesh.expose(
        cdk8s.Helm(chart, "web", chart=str(tmp_path), helm_executable=str(BINARIES / "helm")), host=HOST
    )

    (route,) = specs(app, "VirtualService", "expose")
    assert route["http"][0]["route"][0]["destination"]["host"] == "web.shop.svc.cluster.local"


def test_port_is_required_only_if_the_service_has_several():
    ports = [{"name": "http", "port": 80}, {"name": "admin", "port": 81}]
    app = RegionApp(REGION)
    service = Manifests(
        cdk8s.Chart(app, "shop"), "web", [manifest("v1", "Service", "shop/web", {"ports": ports})]
    )

    with pytest.raises(ValueError, match=r"several ports\. Pass one of: port=80, port=81"):
        app.core.mesh.expose(service, host=HOST)
    app.core.mesh.expose(service, host=HOST, port="admin")

    assert (
        specs(app, "VirtualService", "expose")[0]["http"][0]["route"][0]["destination"]["port"]["number"]
        == 81
    )


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"host": "*.example.com"}, "wildcard"),
        *(
            ({"host": host}, "invalid host")
            for host in ("shop", "https://a.b", "Shop.a.b", "10.0.0.1", "a.b\n")
        ),
        *(({"path": path}, "invalid path") for path in ("", "api", "/api/", "/a/*", "/a/../b", "//a")),
        ({"port": 8080}, "no TCP port 8080"),
    ],
)
def test_invalid_argument_is_refused(options, message):
    with pytest.raises(ValueError, match=message):
        exposed(**options)


def test_only_a_service_of_the_user_can_be_exposed():
    app = RegionApp(REGION)
    alias = manifest("v1", "Service", "shop/alias", {"type": "ExternalName", "externalName": "a.example.com"})
    objects = Manifests(cdk8s.Chart(app, "shop"), "objects", [*team_objects("shop"), alias])

    for construct, message in (
        (app.core.api.service, "belongs to NovaCron"),
        (objects.object("Service", "alias"), "ExternalName"),
        (objects.object("Deployment"), "has no Service"),
        (objects, "several Services: web, alias"),
    ):
        with pytest.raises(ValueError, match=message):
            app.core.mesh.expose(construct, host=HOST)


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ({"service_mesh": ServiceMesh()}, "set `serviceMesh.enabled`"),
        ({"dns": None}, "need `dns.provider`"),
        ({"dns": Dns(provider="route53")}, "set `dns.issuer`"),
    ],
)
def test_missing_setting_is_named(settings, advice):
    with pytest.raises(MissingObjectError, match=advice):
        exposed(region=replace(REGION, **settings))


@pytest.mark.parametrize("publish", [True, False])
def test_external_dns_reads_the_gateway_only_in_the_publishing_region(publish):
    app, _ = exposed(publish=publish)
    (served,) = (each for each in final_objects(app) if each["kind"] == "Gateway")
    assert dns.is_ignored(served) != publish


def test_unrestricted_pods_get_no_policy_that_would_block_their_other_clients():
    app, route = exposed()
    final_objects(app)
    assert [each.kind for each in route.api_objects] == ["VirtualService", "VirtualService"]


def test_restricted_pods_admit_the_gateway_on_the_target_port():
    app, _ = exposed(*default_deny("shop"))

    (network,) = specs(app, "NetworkPolicy", "expose")
    assert network["podSelector"] == {"matchLabels": {"app": "web"}}
    assert network["ingress"][0]["ports"] == [{"protocol": "TCP", "port": "http"}]
    assert network["ingress"][0]["from"][0]["podSelector"] == {"matchLabels": {"istio": "ingressgateway"}}
    (mesh,) = specs(app, "AuthorizationPolicy", "expose")
    assert mesh["rules"] == [{**FROM_GATEWAY, "to": [{"operation": {"ports": ["8080"]}}]}]


def test_ingress_argument_overrides_the_detection():
    assert specs(exposed(ingress=True)[0], "NetworkPolicy", "expose")
    assert not specs(exposed(*default_deny("shop"), ingress=False)[0], "NetworkPolicy", "expose")


def test_restricted_gateway_may_connect_to_the_namespace():
    spec = {"podSelector": {}, "policyTypes": ["Egress"]}
    app, _ = exposed(manifest("networking.k8s.io/v1", "NetworkPolicy", "istio-system/deny", spec))

    (policy,) = specs(app, "NetworkPolicy", "novacron-claim")
    assert policy["egress"] == [
        {"to": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "shop"}}}]}
    ]


@pytest.mark.parametrize(
    ("rule", "is_opened"),
    [
        ({"from": [{"source": {"namespaces": ["billing"]}}]}, True),
        ({"to": [{"operation": {"ports": ["9090"]}}]}, True),
        ({"from": [{"source": {"requestPrincipals": ["*"]}}]}, False),
        ({**FROM_GATEWAY, "to": [{"operation": {"methods": ["GET"]}}]}, False),
        ({"from": [{"source": {"principals": ["cluster.local/ns/istio-system/sa/*"]}}]}, False),
    ],
)
def test_authorization_that_limits_the_gateways_requests_is_not_widened(rule, is_opened):
    app, _ = exposed(manifest("security.istio.io/v1", "AuthorizationPolicy", "shop/own", {"rules": [rule]}))
    assert bool(specs(app, "AuthorizationPolicy", "expose")) == is_opened


@pytest.mark.parametrize(
    ("first", "second", "is_refused"),
    [("/", "/api", False), ("/api", "/apiary", False), ("/", "/", True), ("/api/v2", "/api", True)],
)
def test_teams_share_a_host_only_if_the_order_of_their_paths_is_defined(first, second, is_refused):
    app, _ = exposed(path=first)
    app.core.mesh.expose(team(app, "blog"), host=HOST, path=second)

    assert len(specs(app, "Gateway", "novacron-host")) == 1
    assert bool(findings(app, "host-taken")) == is_refused


@pytest.mark.parametrize(
    ("condition", "is_refused"),
    [
        ({"uri": {"prefix": "/static"}}, False),
        ({"uri": {"prefix": "/a"}}, True),
        ({"uri": {"exact": "/api/login"}}, True),
        ({"method": {"exact": "POST"}}, True),
    ],
)
def test_patched_route_of_the_whole_host_cannot_take_another_teams_path(condition, is_refused):
    app, route = exposed()
    app.core.mesh.expose(team(app, "blog"), host=HOST, path="/api")

    route.virtual_service.add_json_patch(cdk8s.JsonPatch.add("/spec/http/0/match", [condition]))

    assert findings(app, "host-taken") == [("host-taken", "VirtualService", "shop")] * is_refused


ONLY_GET = cdk8s.JsonPatch.add("/spec/http/0/match", [{"method": {"exact": "GET"}}])
SEPARATE = replace(REGION, separate_applications=True)


def test_fallback_is_a_copy_of_the_patched_route():
    app, route = exposed(region=SEPARATE)
    route.virtual_service.add_json_patch(ONLY_GET)

    (fallback,) = specs(app, "VirtualService", "exposed-")
    assert [fallback] == specs(app, "VirtualService", "expose-")
    assert fallback["http"][0]["match"] == [{"method": {"exact": "GET"}}]


@pytest.mark.parametrize("is_patched", [False, True])
def test_routes_of_one_service_share_a_fallback_only_if_it_widens_neither(is_patched):
    app = RegionApp(SEPARATE)
    service = team(app, "shop")
    app.core.mesh.expose(service, host=HOST)
    second = app.core.mesh.expose(service, host=f"www.{HOST}")
    if is_patched:
        second.virtual_service.add_json_patch(ONLY_GET)

    assert len(specs(app, "VirtualService", "exposed-")) == (0 if is_patched else 1)


def test_route_with_a_patch_in_the_fleet_file_has_no_fallback():
    name = exposed()[1].virtual_service.name
    app, _ = exposed(region=replace(SEPARATE, patches={f"VirtualService/{name}": {"spec": {"http": []}}}))
    assert specs(app, "VirtualService", "exposed-") == []


def changed_server(name, host, port, protocol, *, selector=None, **fields):
    result = gateway(name, host, port, protocol)
    result["spec"]["servers"][0].update(fields)
    result["spec"]["selector"] = selector or result["spec"]["selector"]
    return result


def passthrough(server_name):
    """Return a Gateway for a host of its own, and a route that also lists a wildcard."""
    route = virtual_service("blog/own", "*.example.com", "own")
    route["spec"]["tls"] = [{"match": [{"sniHosts": [server_name]}]}]
    return [changed_server("blog/own", "blog.example.com", 443, "TLS", tls={"mode": "PASSTHROUGH"}), route]


@pytest.mark.parametrize(
    ("objects", "refused"),
    [
        ([gateway("blog/own", HOST)], "Gateway"),
        ([gateway("blog/own", f"blog/{HOST.upper()}", 443, "HTTPS", pods="own")], "Gateway"),
        ([gateway("blog/own", API_HOST)], "Gateway"),
        ([gateway("blog/own", "*", 443, "TCP")], "Gateway"),
        ([gateway("blog/own", "*", 443, "TCP", pods="own")], None),
        ([changed_server("blog/own", "*", 443, "TCP", selector={"app": "istio-ingressgateway"})], "Gateway"),
        ([changed_server("blog/own", "*", 80, "HTTP", bind="10.0.0.1")], "Gateway"),
        (passthrough(HOST), "VirtualService"),
        (passthrough("blog.example.com"), None),
        (
            [gateway("blog/a", "./blog.org", 443, "HTTPS"), gateway("blog/b", "blog.org", 443, "HTTPS")],
            "Gateway",
        ),
        (
            [gateway("blog/a", "./blog.org", 443, "HTTPS"), gateway("blog/b", "blog/blog.org", 443, "HTTPS")],
            None,
        ),
        ([virtual_service("blog/own", HOST, f"istio-system/{host_name(HOST)}")], "VirtualService"),
        ([virtual_service("istio-system/own", "*", host_name(HOST))], "VirtualService"),
        (
            [gateway("blog/own", "*.example.com", 443, "HTTPS"), virtual_service("blog/own", "*", "own")],
            "VirtualService",
        ),
        (
            [
                gateway("blog/own", "*.example.com", 443, "HTTPS"),
                virtual_service("blog/own", "blog.example.com", "own"),
            ],
            None,
        ),
        ([gateway("blog/own", "*"), virtual_service("blog/own", "*", "own")], None),
        (
            [gateway("blog/own", "blog.example.com", 443, "HTTPS"), virtual_service("blog/own", "*", "own")],
            None,
        ),
        ([virtual_service("novacron/own", API_HOST, "novacron-api")], None),
    ],
)
def test_hand_written_object_cannot_capture_a_host(objects, refused):
    app, _ = exposed(region=replace(REGION, api=Api(host=API_HOST)))
    team(app, "blog", *objects)

    assert [kind for _, kind, _ in findings(app, "host-taken")] == ([refused] if refused else [])


def test_host_of_the_api_cannot_be_exposed():
    app, _ = exposed(region=replace(REGION, api=Api(host=HOST)), path="/shop")
    assert findings(app, "host-taken") == [("host-taken", "Gateway", "istio-system")]


def test_hand_written_gateway_that_cannot_work_is_reported():
    app = RegionApp(REGION)
    team(app, "shop", gateway("shop/a", HOST, 443, "HTTPS"), gateway("shop/b", HOST, 8080))
    team(app, "blog", gateway("blog/a", HOST, 443, "HTTPS"))

    assert findings(app, "gateway-host-repeated", "gateway-port-missing") == [
        ("gateway-host-repeated", "Gateway", "blog"),
        ("gateway-port-missing", "Gateway", "shop"),
    ]


def admitting(namespace):
    peer = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}
    spec = {"podSelector": {}, "ingress": [{"from": [peer]}]}
    return manifest("networking.k8s.io/v1", "NetworkPolicy", "shop/admit", spec)


@pytest.mark.parametrize(
    ("policies", "blocking"),
    [
        ([], []),
        (default_deny("shop"), ["AuthorizationPolicies", "NetworkPolicies"]),
        ([admitting("blog")], ["NetworkPolicies"]),
        ([*default_deny("shop"), admitting("istio-system")], ["AuthorizationPolicies"]),
    ],
)
def test_policies_that_shut_out_a_hand_written_gateway_are_reported(policies, blocking):
    app = RegionApp(REGION)
    team(app, "shop", gateway("shop/own", HOST), virtual_service("shop/own", HOST, "own"), *policies)

    problems = [each.problem for each in check(app) if each.rule == "gateway-backend-blocked"]
    assert sorted(problem.split()[0] for problem in problems) == blocking
