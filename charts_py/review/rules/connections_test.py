"""The diff reports the connections that all NetworkPolicies together block after a change."""

import pytest

from charts_py.contract.risks import RiskRule
from charts_py.review.rules import connections
from tests.fakes.reviewed_change import manifest, ratings, risks, workload

CACHE = [
    workload(
        "cache", "containers: [{name: main, ports: [{name: redis, containerPort: 6379}]}]", namespace="data"
    ),
    manifest(
        "Service", "cache", "spec: {selector: {app: cache}, ports: [{port: 80, targetPort: redis}]}", "data"
    ),
]
FROM_SHOP = "namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}"
TO_DNS = "{ports: [{port: 53, protocol: UDP}]}"
TO_CACHE = "{ports: [{port: 6379}]}"


def web(variable="CACHE", value="redis://cache.data:80", pod="", **options):
    container = f"{{name: main, env: [{{name: {variable}, value: '{value}'}}]}}"
    return workload("web", f"containers: [{container}]\n{pod}", **options)


def policy(direction, rules="", name="main"):
    spec = f"spec: {{podSelector: {{}}, policyTypes: [{direction}], {direction.lower()}: [{rules}]}}"
    return manifest(
        "NetworkPolicy.networking.k8s.io", name, spec, "data" if direction == "Ingress" else "shop"
    )


def blocked(unchanged, before, after, kind=None):
    """Return the severity and the destination of each blocked connection."""
    result = set()
    for risk in risks([*CACHE, *unchanged, *before], [*CACHE, *unchanged, *after], kind):
        if risk.rule is RiskRule.CONNECTION_BLOCKED:
            destination = risk.problem.partition(" reach ")[2].partition(",")[0]
            result.add(f"{risk.severity.name.lower()} {destination}")
    return result


LOST = {"danger the Service data/cache:80"}
MAYBE_LOST = {"warning the Service data/cache:80"}


@pytest.mark.parametrize(
    "rule",
    [
        "",
        "{from: [{podSelector: {matchLabels: {app: web}}}]}",
        f"{{from: [{{{FROM_SHOP}, podSelector: {{matchLabels: {{app: other}}}}}}]}}",
        "{ports: [{port: 80}]}",
        "{ports: [{port: 6379, protocol: UDP}]}",
        "{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]}}]}",
    ],
)
def test_policy_that_excludes_a_named_client_is_a_danger(rule):
    assert blocked([web()], [], [policy("Ingress", rule)], "NetworkPolicy") == LOST


@pytest.mark.parametrize(
    "rule",
    [
        "{}",
        f"{{from: [{{{FROM_SHOP}}}], ports: [{{port: redis}}]}}",
        "{ports: [{port: 6000, endPort: 7000}]}",
        "{from: [{ipBlock: {cidr: 10.0.0.0/8}}]}",
        "{from: [{namespaceSelector: {matchLabels: {set-outside-git: a}}}]}",
        f"{{from: [{{{FROM_SHOP}, podSelector: {{matchLabels: {{pod-template-hash: a}}}}}}]}}",
    ],
)
def test_rule_that_may_match_keeps_the_connection_open_beside_a_default_deny(rule):
    unchanged, allowing = [web(), policy("Ingress", name="deny")], policy("Ingress", rule)
    assert not blocked([web(), allowing], [], unchanged[1:])
    assert blocked(unchanged, [allowing], []) == LOST


def test_connection_that_was_already_blocked_is_not_reported():
    assert not blocked([web(), policy("Ingress")], [], [policy("Ingress", TO_DNS, name="other")])


def test_new_client_is_a_warning():
    assert blocked([policy("Ingress")], [], [web()], "Deployment") == MAYBE_LOST


def test_namespace_that_loses_its_label_is_the_cause():
    by_label = policy("Ingress", "{from: [{namespaceSelector: {matchLabels: {team: a}}}]}")
    old, new = (manifest("Namespace", "shop", namespace="", labels={"team": team}) for team in "ab")
    assert blocked([web(), by_label], [old], [new], "Namespace") == LOST


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        (TO_DNS, set()),
        ("{ports: [{port: 53}]}", {"danger DNS (UDP port 53)"}),
        ("{to: [{podSelector: {matchLabels: {k8s-app: kube-dns}}}]}", {"danger DNS (UDP port 53)"}),
        ("{to: [{ipBlock: {cidr: 192.0.2.10/32}}]}", set()),
    ],
)
def test_dns_needs_udp_to_another_namespace_or_an_address(rule, expected):
    assert blocked([web()], [], [policy("Egress", f"{TO_CACHE}, {rule}")]) == expected


def test_workload_with_a_role_and_a_token_needs_the_api_server():
    binding = manifest(
        "RoleBinding.rbac.authorization.k8s.io", "web", "subjects: [{kind: ServiceAccount, name: default}]"
    )
    only_pods = [policy("Egress", "{to: [{namespaceSelector: {}}]}")]
    assert blocked([web(), binding], [], only_pods) == {"warning the API server"}
    assert not blocked([web()], [], only_pods)
    assert not blocked([web(pod="automountServiceAccountToken: false"), binding], [], only_pods)


def test_external_url_is_reported_without_its_password():
    client = web(value="https://user:hunter2@downloads.example.org/plugin")
    assert blocked([policy("Egress", TO_DNS)], [], [client]) == {"warning downloads.example.org"}


@pytest.mark.parametrize(
    "client",
    [
        web("NO_PROXY", "cache.data.svc"),
        web("USER", "cache", namespace="data"),
        web(value="cache:80"),
        web(value="# cache.data:80"),
        web(pod="hostNetwork: true"),
    ],
)
def test_look_alike_is_not_a_connection(client):
    assert not blocked([client], [], [policy("Ingress")])


def test_address_in_a_shared_config_map_is_weaker_evidence():
    settings = manifest("ConfigMap", "settings", "data: {app.ini: 'cache = cache.data.svc:80'}")
    first, second = (workload(name, "volumes: [{name: a, configMap: {name: settings}}]") for name in "ab")
    assert blocked([settings, first], [], [policy("Ingress")]) == LOST
    assert blocked([settings, first, second], [], [policy("Ingress")]) == MAYBE_LOST


@pytest.mark.parametrize(
    ("kind", "namespace", "expected"),
    [
        ("CiliumNetworkPolicy.cilium.io", "data", MAYBE_LOST),
        ("CiliumNetworkPolicy.cilium.io", "other", LOST),
        ("NetworkPolicy.projectcalico.org", "data", MAYBE_LOST),
        ("GlobalNetworkPolicy.crd.projectcalico.org", "", MAYBE_LOST),
    ],
)
def test_no_danger_is_claimed_that_a_plugin_policy_could_prevent(kind, namespace, expected):
    other = manifest(kind, "other", namespace=namespace)
    assert blocked([web(), other], [], [policy("Ingress")]) == expected
    assert ratings([], [other]) == ratings([other], []) == {"notice policy-not-analyzed"}


def test_policy_that_a_cilium_policy_replaces_is_a_warning():
    successor = manifest("CiliumNetworkPolicy.cilium.io", "main")
    assert ratings([policy("Egress")], [successor], "NetworkPolicy") == {"warning policy-removed"}


def test_new_image_does_not_analyze_the_cluster(monkeypatch):
    monkeypatch.delattr(connections, "_risks_by_cause")
    old, new = (workload("web", f"containers: [{{name: main, image: 'web:1.{n}'}}]") for n in (0, 1))
    assert not blocked([policy("Egress")], [old], [new])


SERVICE_PORT = policy("Ingress", f"{{from: [{{{FROM_SHOP}}}], ports: [{{port: 80}}]}}")
POD_PORT = policy("Ingress", f"{{from: [{{{FROM_SHOP}}}], ports: [{{port: redis}}]}}", name="pod-port")


@pytest.mark.parametrize("before", [[], [POD_PORT], [POD_PORT, SERVICE_PORT]])
def test_policy_that_allows_only_the_service_port_is_a_warning_without_a_known_client(before):
    assert blocked([], before, [SERVICE_PORT]) == {"warning the target port 6379 of the Service data/cache"}


def test_target_port_that_is_open_already_closed_or_closed_on_purpose_is_not_reported():
    deny = policy("Ingress", name="deny")
    assert not blocked([POD_PORT], [], [SERVICE_PORT])
    assert not blocked([SERVICE_PORT], [], [deny])
    assert not blocked([], [], [deny])


def route(kind, spec):
    return manifest(kind, "cache", f"spec: {spec}", "data")


HTTP_ROUTE = route(
    "HTTPRoute.gateway.networking.k8s.io",
    "{parentRefs: [{name: main, namespace: edge}], rules: [backendRefs: [{name: cache, port: 80}]]}",
)
INGRESS = route("Ingress.networking.k8s.io", "{defaultBackend: {service: {name: cache, port: {number: 80}}}}")
HTTP_PROXY = route("HTTPProxy.projectcontour.io", "{routes: [services: [{name: cache, port: 80}]]}")
VIRTUAL_SERVICE = route(
    "VirtualService.networking.istio.io",
    "{gateways: [edge/main], http: [route: [destination: {host: cache, port: {number: 80}}]]}",
)
ISTIO_GATEWAY = [
    manifest("Gateway.networking.istio.io", "main", "spec: {selector: {app: proxy}}", "edge"),
    workload("proxy", namespace="edge"),
]
EDGE = manifest("Namespace", "edge", namespace="")


def from_namespace(name, label="kubernetes.io/metadata.name"):
    return f"{{from: [namespaceSelector: {{matchLabels: {{{label}: {name}}}}}]}}"


@pytest.mark.parametrize("routed", [HTTP_ROUTE, INGRESS, HTTP_PROXY, VIRTUAL_SERVICE])
@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ("", LOST),
        ("{ports: [{port: 80}]}", LOST),
        ("{from: [podSelector: {}]}", MAYBE_LOST),
        (from_namespace("edge"), set()),
        (from_namespace("envoy-gateway-system"), set()),
        ("{from: [ipBlock: {cidr: 10.0.0.0/8}]}", set()),
    ],
)
def test_blocked_route_is_a_danger_only_if_no_proxy_could_get_through(routed, rule, expected):
    assert blocked([routed], [], [policy("Ingress", rule)], "NetworkPolicy") == expected


@pytest.mark.parametrize("rule", [from_namespace("shop"), from_namespace("edge", label="name")])
def test_policy_that_excludes_the_gateway_is_reported_if_the_route_locates_it(rule):
    excluding = [policy("Ingress", rule)]
    assert blocked([EDGE, HTTP_ROUTE], [], excluding) == MAYBE_LOST
    assert blocked([EDGE, VIRTUAL_SERVICE, *ISTIO_GATEWAY], [], excluding) == LOST
    assert not blocked([EDGE, INGRESS], [], excluding)


def test_gateway_that_selects_a_blocked_proxy_is_the_cause():
    gateway, proxy = ISTIO_GATEWAY
    unchanged = [VIRTUAL_SERVICE, proxy, workload("other"), policy("Ingress", from_namespace("edge"))]
    moved = {**gateway, "spec": {"selector": {"app": "other"}}}
    assert blocked(unchanged, [gateway], [moved], "Gateway") == LOST


def test_new_route_to_blocked_pods_is_a_warning_unless_it_replaces_a_blocked_one():
    assert blocked([policy("Ingress")], [], [HTTP_ROUTE], "HTTPRoute") == MAYBE_LOST
    assert not blocked([policy("Ingress")], [INGRESS], [HTTP_ROUTE])


def test_delegate_has_the_proxies_of_its_root():
    delegate = {**VIRTUAL_SERVICE, "spec": {"http": VIRTUAL_SERVICE["spec"]["http"]}}
    spec = "spec: {gateways: [main], http: [delegate: {name: cache, namespace: data}]}"
    root = manifest("VirtualService.networking.istio.io", "root", spec, "edge")
    unchanged = [EDGE, root, delegate, *ISTIO_GATEWAY]
    assert blocked(unchanged, [], [policy("Ingress", from_namespace("other"))]) == LOST
    assert not blocked(unchanged, [], [policy("Ingress", from_namespace("edge"))])


def test_route_to_a_listener_set_has_the_proxies_of_its_gateway():
    parents = [{"kind": "ListenerSet", "name": "cache"}]
    routed = {**HTTP_ROUTE, "spec": {**HTTP_ROUTE["spec"], "parentRefs": parents}}
    listeners = route("ListenerSet.gateway.networking.k8s.io", "{parentRef: {name: main, namespace: edge}}")
    own_namespace = [policy("Ingress", "{from: [podSelector: {}]}")]
    assert blocked([routed, listeners], [], own_namespace) == MAYBE_LOST
    assert not blocked([routed, listeners], [], [policy("Ingress", from_namespace("edge"))])
    assert blocked([routed], [], [policy("Ingress")]) == LOST


def test_route_of_a_mesh_has_no_proxy():
    in_mesh = {**VIRTUAL_SERVICE, "spec": {**VIRTUAL_SERVICE["spec"], "gateways": ["mesh"]}}
    assert not blocked([in_mesh], [], [policy("Ingress")])
