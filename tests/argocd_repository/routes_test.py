"""The diff follows each route from its listener to the port of its Service, in both revisions."""

import pytest

from tests.argocd_repository.manifests import application
from tests.fakes.reviewed_change import manifest

pytestmark = pytest.mark.slow

GROUP = "gateway.networking.k8s.io"
RULES = ("reference-broken", "finding-introduced")
SERVICE = manifest("Service", "web", "spec: {ports: [{name: http, port: 80}]}")
REMOTE_SERVICE = manifest("Service", "web", {"spec": SERVICE["spec"]}, "data")


def gateway(name="main", **com):
    common = {"port": 80, "protocol": "HTTP", "allowedRoutes": {"namespaces": {"from": "All"}}}
    listeners = [
        {**common, "name": "com", "hostname": "*.example.com", **com},
        {**common, "name": "org", "hostname": "*.example.org"},
    ]
    return manifest(f"Gateway.{GROUP}", name, {"spec": {"listeners": listeners}}, "edge")


def route(*hosts, kind="HTTPRoute", backend=(), **parent):
    spec = {
        "parentRefs": [{"name": "main", "namespace": "edge", **parent}],
        "hostnames": list(hosts or ["shop.example.com"]),
        "rules": [{"backendRefs": [{"name": "web", "port": 80, **dict(backend)}]}],
    }
    return manifest(f"{kind}.{GROUP}", "web", {"spec": spec})


def proxy(name="web", host="shop.example.com", port=80, includes=()):
    spec = {"routes": [{"services": [{"name": "web", "port": port}]}]}
    spec["includes"] = [{"name": each} for each in includes]
    if host:
        spec["virtualhost"] = {"fqdn": host}
    return manifest("HTTPProxy.projectcontour.io", name, {"spec": spec})


def ingress(name):
    spec = {"ingressClassName": name, "defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}
    return manifest("Ingress.networking.k8s.io", "web", {"spec": spec})


def istio_gateway(host):
    server = {"hosts": [host], "port": {"name": "http", "number": 80, "protocol": "HTTP"}}
    return manifest("Gateway.networking.istio.io", "main", {"spec": {"servers": [server]}}, "edge")


def virtual_service(host):
    spec = {
        "hosts": [host],
        "gateways": ["edge/main"],
        "http": [{"route": [{"destination": {"host": "web"}}]}],
    }
    return manifest("VirtualService.networking.istio.io", "web", {"spec": spec})


def listener_set(host="*.example.com"):
    listener = {"name": "com", "port": 80, "protocol": "HTTP", "hostname": host}
    spec = {"parentRef": {"name": "main", "namespace": "edge"}, "listeners": [listener]}
    return manifest(f"ListenerSet.{GROUP}", "team", {"spec": spec})


def gateway_for_sets(namespaces="All"):
    spec = {**gateway()["spec"], "allowedListeners": {"namespaces": {"from": namespaces}}}
    return {**gateway(), "spec": spec}


def grant(kind):
    spec = {"from": [{"group": GROUP, "kind": kind, "namespace": "shop"}], "to": [{"kind": "Service"}]}
    return manifest(f"ReferenceGrant.{GROUP}", "shop", {"spec": spec}, "data")


def selecting(**labels):
    return {"namespaces": {"from": "Selector", "selector": {"matchLabels": labels}}}


def namespace(**labels):
    return manifest("Namespace", "shop", namespace="", labels=labels)


def risks(report, rules=RULES):
    return {
        f"{risk['severity']} {verdict['object'].split()[0].partition('.')[0]}"
        for verdict in report["verdicts"]
        for risk in verdict["risks"]
        if risk["rule"] in rules
    }


def compare(repository, unchanged, before, after):
    files = {"out/app.yaml": application(), "out/shop/all.yaml": [SERVICE, *unchanged, *before]}
    return repository.diff(files, {"out/shop/all.yaml": [SERVICE, *unchanged, *after]})


CLASS = manifest("IngressClass.networking.k8s.io", "nginx", "spec: {controller: example.com/a}", namespace="")
CHILD = proxy("child", host="")
TO_DATA = route(backend={"namespace": "data"})
TO_SET = route()
TO_SET["spec"]["parentRefs"] = [{"kind": "ListenerSet", "name": "team"}]
ROOT = manifest(
    "VirtualService.networking.istio.io", "root", "spec: {hosts: [web], http: [delegate: {name: web}]}"
)
DELEGATE = {**virtual_service(""), "spec": {"http": [{"route": [{"destination": {"host": "web"}}]}]}}
BOTH_HOSTS = "shop.example.com", "shop.example.org"
CASES = {
    "other-listener": ([gateway()], [route()], [route(sectionName="org")], "danger HTTPRoute"),
    "own-listener": ([gateway()], [route()], [route(sectionName="com", port=80)], None),
    "unknown-listener": ([gateway()], [route()], [route(sectionName="net")], "danger HTTPRoute"),
    "unknown-port": ([gateway()], [route()], [route(port=443)], "danger HTTPRoute"),
    "wildcard-route": ([gateway(hostname="a.example.com")], [], [route("*.example.com")], None),
    "apex-is-not-a-subdomain": ([gateway()], [], [route("example.com")], "warning HTTPRoute"),
    "variable-in-listener": ([gateway(hostname="*.${DOMAIN}")], [], [route()], None),
    "listener-changes-host": (
        [route(kind="GRPCRoute")],
        [gateway()],
        [gateway(hostname="a.b")],
        "danger Gateway",
    ),
    "one-of-two-hosts-lost": ([route(*BOTH_HOSTS)], [gateway()], [gateway(hostname="a.b")], "danger Gateway"),
    "listener-changes-protocol": ([route()], [gateway()], [gateway(protocol="TCP")], "danger Gateway"),
    "listener-admits-own-namespace": ([route()], [gateway()], [gateway(allowedRoutes={})], "danger Gateway"),
    "namespace-labels-unknown": ([route()], [gateway()], [gateway(allowedRoutes=selecting(a="b"))], None),
    "namespace-loses-label": (
        [route(), gateway(allowedRoutes=selecting(a="b"))],
        [namespace(a="b"), manifest("ConfigMap", "nearer")],
        [namespace(a="c")],
        "danger Namespace",
    ),
    "never-attached": ([route("a.test")], [gateway()], [gateway(hostname="a.b")], None),
    "detached-for-another-reason": (
        [route("a.test", sectionName="com")],
        [gateway()],
        [gateway(protocol="TCP")],
        None,
    ),
    "gateway-removed": ([route()], [gateway()], [], "danger Gateway"),
    "gateway-outside-git": ([], [], [route()], None),
    "gateway-in-other-namespace": ([gateway()], [], [route(namespace="shop")], "warning HTTPRoute"),
    "route-to-listener-set": ([gateway_for_sets(), listener_set()], [], [TO_SET], None),
    "listener-set-changes-host": (
        [gateway_for_sets(), TO_SET],
        [listener_set()],
        [listener_set("a.b")],
        "danger ListenerSet",
    ),
    "listener-set-removed": ([gateway_for_sets(), TO_SET], [listener_set()], [], "danger ListenerSet"),
    "listener-sets-refused": ([listener_set()], [gateway_for_sets()], [gateway()], "danger Gateway"),
    "listener-sets-of-own-namespace": (
        [listener_set()],
        [gateway_for_sets()],
        [gateway_for_sets("Same")],
        "danger Gateway",
    ),
    "gateway-of-listener-set-removed": ([listener_set()], [gateway_for_sets()], [], "danger Gateway"),
    "delegate-removed": ([ROOT], [DELEGATE], [], "danger VirtualService"),
    "delegate-added": ([], [], [ROOT, DELEGATE], None),
    "mesh-route": ([gateway()], [], [route(group="", name="web")], None),
    "grant-for-other-kind": (
        [gateway(), REMOTE_SERVICE, TO_DATA],
        [grant("HTTPRoute")],
        [grant("GRPCRoute")],
        "danger ReferenceGrant",
    ),
    "class-removed": ([ingress("nginx")], [CLASS], [], "danger IngressClass"),
    "class-misspelled": ([CLASS], [ingress("nginx")], [ingress("ngnix")], "warning Ingress"),
    "class-outside-git": ([], [], [ingress("nginx")], None),
    "proxy-port": ([], [proxy()], [proxy(port=8080)], "danger HTTPProxy"),
    "included-proxy-removed": ([proxy(includes=["child"])], [CHILD], [], "danger HTTPProxy"),
    "proxy-no-longer-included": ([CHILD], [proxy(includes=["child"])], [proxy()], "danger HTTPProxy"),
    "istio-wildcard-route": ([istio_gateway("a.test")], [], [virtual_service("*")], None),
    "istio-host-for-own-namespace": (
        [virtual_service("a.test")],
        [istio_gateway("shop/a.test")],
        [istio_gateway("./a.test")],
        "danger Gateway",
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_change_has_exactly_the_expected_risk(repository, case):
    *objects, expected = CASES[case]
    assert risks(compare(repository, *objects)) == {expected} - {None}


def test_proxy_that_changes_its_host_loses_the_old_one(repository):
    report = compare(repository, [], [proxy()], [proxy(host="store.example.com")])
    assert risks(report, ["route-removed"])


def test_gateway_of_an_unchanged_kustomization_is_read(repository, tools):
    repository.write(
        {
            "out/edge.yaml": application("out/edge", name="edge"),
            "out/edge/kustomization.yaml": "resources: [gateway.yaml]",
            "out/edge/gateway.yaml": gateway(),
        }
    )
    assert risks(compare(repository, [], [route()], [route(sectionName="org")])) == {"danger HTTPRoute"}


@pytest.mark.parametrize(("others", "is_reported"), [([], False), ([gateway("other")], True)])
def test_validate_reports_a_missing_gateway_only_if_git_has_others(repository, others, is_reported):
    report = repository.validate({"out/all.yaml": [SERVICE, route(), *others]})
    assert any(finding["rule"] == "route-listener-missing" for finding in report["findings"]) is is_reported
