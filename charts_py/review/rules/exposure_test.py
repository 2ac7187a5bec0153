"""Wider exposure is a danger, in a manifest and in each form of Helm values."""

import pytest
import yaml

from tests.fakes.reviewed_change import manifest, ratings, risks

AWS = "service.beta.kubernetes.io/aws-load-balancer"
BALANCER = {"type": "LoadBalancer"}
INTERNAL = [
    {f"{AWS}-scheme": "internal"},
    {f"{AWS}-internal": "true"},
    {"service.beta.kubernetes.io/azure-load-balancer-internal": "true"},
    {"networking.gke.io/load-balancer-type": "Internal"},
    {"cloud.google.com/load-balancer-type": "internal"},
    {"service.beta.kubernetes.io/oci-load-balancer-internal": "true"},
    {"service.beta.kubernetes.io/alibaba-cloud-loadbalancer-address-type": "intranet"},
]
PUBLIC = {f"{AWS}-scheme": "internet-facing"}


def balancer(annotations):
    return {**BALANCER, "annotations": annotations}


def ranges(*networks):
    return {**BALANCER, "loadBalancerSourceRanges": list(networks)}


def service(settings, name="web"):
    spec = {key: value for key, value in settings.items() if key != "annotations"}
    return manifest("Service", name, {"spec": spec}, annotations=settings.get("annotations", {}))


def source(helm, chart="shop"):
    return {"repoURL": "https://charts.example", "chart": chart, "targetRevision": "1.0.0", "helm": helm}


def application(helm, chart="shop"):
    return manifest("Application.argoproj.io", "shop", {"spec": {"source": source(helm, chart)}})


def values_object(settings):
    return application({"valuesObject": {"service": settings}})


def values_text(settings):
    return application({"values": yaml.dump({"server": {"service": settings}})})


def parameters(settings):
    values = {}
    for key, value in settings.items():
        if isinstance(value, dict):
            values |= {f"{key}." + name.replace(".", "\\."): entry for name, entry in value.items()}
        elif isinstance(value, list):
            values |= {f"{key}[{index}]": entry for index, entry in enumerate(value)}
        else:
            values[key] = value
    listed = [{"name": f"service.{name}", "value": value} for name, value in values.items()]
    return application({"parameters": listed})


def application_set(settings):
    helm = {"values": "name: {{ .name }}\n" + yaml.dump({"service": settings})}
    template = {"spec": {"sources": [source(helm)]}}
    return manifest("ApplicationSet.argoproj.io", "shop", {"spec": {"template": template}})


def helm_release(settings):
    return manifest("HelmRelease.helm.toolkit.fluxcd.io", "shop", {"spec": {"values": {"service": settings}}})


FORMS = [service, values_object, values_text, parameters, application_set, helm_release]
WIDER = [
    ({"type": "ClusterIP"}, BALANCER),
    ({}, {"type": "NodePort"}),
    ({"type": "NodePort"}, BALANCER),
    ({}, {"externalIPs": ["192.0.2.1"]}),
    *((balancer(annotation), BALANCER) for annotation in INTERNAL),
    (balancer(INTERNAL[0]), balancer(PUBLIC)),
    (balancer(INTERNAL[1]), balancer(INTERNAL[1] | PUBLIC)),
    (balancer(INTERNAL[1]), balancer({f"{AWS}-internal": "false"})),
    (BALANCER, balancer(PUBLIC)),
    (ranges("10.0.0.0/8"), BALANCER),
    (ranges("10.0.0.0/8"), ranges("10.0.0.0/8", "::/0")),
    (ranges("10.0.0.0/8"), ranges("0.0.0.0/1", "128.0.0.0/1")),
    (ranges("10.0.0.0/16"), ranges("10.0.0.0/8")),
    (balancer({"service.beta.kubernetes.io/load-balancer-source-ranges": "10.0.0.0/8"}), BALANCER),
]
NOT_WIDER = [
    (BALANCER, {"type": "ClusterIP"}),
    (BALANCER, {"type": "NodePort"}),
    (balancer(INTERNAL[0]), {"type": "ClusterIP"}),
    (balancer(INTERNAL[1]), balancer(INTERNAL[0])),
    ({"type": "ClusterIP"}, {"type": "ClusterIP", "annotations": PUBLIC}),
    (BALANCER, ranges("10.0.0.0/8")),
    (ranges("10.0.0.0/8"), ranges("10.1.0.0/16", "10.2.0.0/16")),
]


def has_danger(old, new):
    return any(rating.startswith("danger service-") for rating in ratings(old, new))


@pytest.mark.parametrize("form", FORMS)
def test_wider_exposure_is_a_danger(form):
    assert [pair for pair in WIDER if not has_danger([form(pair[0])], [form(pair[1])])] == []


@pytest.mark.parametrize("form", FORMS)
def test_equal_or_narrower_exposure_has_no_risk(form):
    assert [pair for pair in NOT_WIDER if ratings([form(pair[0])], [form(pair[1])])] == []


@pytest.mark.parametrize("form", FORMS)
def test_making_a_load_balancer_internal_warns_only_of_its_replacement(form):
    public, internal = form(balancer(PUBLIC)), form(balancer(INTERNAL[0]))
    assert ratings([public], [internal]) == {"warning load-balancer-replaced"}


@pytest.mark.parametrize("form", FORMS)
def test_internal_aws_load_balancer_added_later_must_select_its_controller(form):
    def added(settings):
        return ratings([form({"type": "ClusterIP"})], [form(settings)]) - {"warning service-exposed"}

    assert added(balancer(INTERNAL[0])) == {"danger setting-not-applied"}
    assert not added(balancer(INTERNAL[0]) | {"loadBalancerClass": "service.k8s.aws/nlb"})
    assert not added(balancer(INTERNAL[0] | {f"{AWS}-type": "external"}))
    assert not added(balancer(INTERNAL[0] | INTERNAL[1]))


def test_gateway_that_gains_its_first_values_with_a_public_scheme_is_a_danger():
    public = application({"valuesObject": {"service": {"annotations": PUBLIC}}}, "gateway")
    assert ratings([application({}, "gateway")], [public]) == {
        "danger service-open-to-all",
        "warning load-balancer-replaced",
    }


@pytest.mark.parametrize("settings", [{"type": "ClusterIP"}, balancer(INTERNAL[0])])
def test_returning_to_the_defaults_is_a_danger_for_a_chart_that_creates_a_load_balancer(settings):
    helm = {"valuesObject": {"service": settings}}
    assert has_danger([application(helm, "gateway")], [application({}, "gateway")])
    assert not ratings([application(helm)], [application({})])


def test_moving_values_to_another_field_has_no_risk():
    settings = balancer(INTERNAL[0])
    assert not ratings([values_object(settings)], [parameters(settings)])


def test_parameter_overrides_the_values():
    internal = {"valuesObject": {"service": balancer(INTERNAL[0])}}
    override = parameters(balancer(PUBLIC))["spec"]["source"]["helm"]
    assert has_danger([application(internal)], [application(internal | override)])


def test_enabling_the_ingress_of_a_chart_is_a_danger():
    enabled = application({"parameters": [{"name": "grafana.ingress.enabled", "value": "true"}]})
    assert has_danger([application({})], [enabled])


def test_load_balancer_of_a_disabled_component_is_a_danger_only_once_it_is_enabled():
    off, on = (
        application({"valuesObject": {"ui": {"enabled": flag, "service": BALANCER}}})
        for flag in (False, True)
    )
    assert not ratings([application({})], [off])
    assert has_danger([off], [on])


def test_only_helm_values_are_called_a_chart():
    settings = {"ingress": {"enabled": True}}
    (of_resource,) = risks([], [manifest("Dashboard.example.com", "web", {"spec": settings})])
    (of_chart,) = risks([application({})], [application({"valuesObject": settings})])
    assert of_resource.problem == "it accepts requests from outside the cluster (spec.ingress)"
    assert of_chart.problem == "the chart accepts requests from outside the cluster (ingress)"


def test_pod_rules_see_values_in_text():
    privileged = application({"values": "securityContext: {privileged: true}"})
    assert ratings([application({})], [privileged]) == {"danger pod-nearer-to-node"}


def test_new_service_is_a_danger_unless_it_is_internal_or_only_renamed():
    assert ratings([], [service(BALANCER)]) == {"danger service-exposed"}
    assert ratings([], [service(balancer(INTERNAL[0]))]) == {"warning service-exposed"}
    assert not has_danger([service(BALANCER, "old")], [service(BALANCER)])
    assert has_danger([service(balancer(INTERNAL[0]), "old")], [service(BALANCER)])


def ingress(*hosts, name="web", class_name="nginx", annotations=None):
    spec = {"ingressClassName": class_name, "rules": [{"host": host} for host in hosts]}
    return manifest("Ingress.networking.k8s.io", name, {"spec": spec}, annotations=annotations or {})


ALLOWLIST = {"nginx.ingress.kubernetes.io/whitelist-source-range": "10.0.0.0/8"}


@pytest.mark.parametrize(
    ("old", "new", "is_danger"),
    [
        ([], [ingress("a")], True),
        ([ingress("a")], [ingress("a", None)], True),
        ([ingress("a", class_name="nginx-internal")], [ingress("a")], True),
        ([ingress("a", annotations=ALLOWLIST)], [ingress("a")], True),
        ([ingress("a", name="old", annotations=ALLOWLIST)], [ingress("a")], True),
        ([], [ingress("a", annotations=ALLOWLIST)], False),
        ([ingress("a")], [ingress("a", "b")], False),
        ([ingress("a", name="old")], [ingress("a")], False),
    ],
)
def test_ingress_is_a_danger_if_more_clients_reach_its_backend(old, new, is_danger):
    assert has_danger(old, new) is is_danger


@pytest.mark.parametrize(("new_class", "is_risky"), [("nginx", True), ("alb-internal", False)])
def test_new_ingress_class_is_a_risk_only_if_it_is_not_internal(new_class, is_risky):
    before, after = (
        [manifest("Ingress.networking.k8s.io", "web", {"spec": {"ingressClassName": name}})]
        for name in ("nginx-internal", new_class)
    )
    assert any("service-open-to-all" in rating for rating in ratings(before, after)) is is_risky


@pytest.mark.parametrize(
    ("layer", "setting"), [("dwcp", "network.dwcpCIDRs"), ("app", "loadBalancerSourceRanges")]
)
def test_advice_names_the_fleet_setting_only_for_the_built_in_gateway(layer, setting):
    [risk] = risks([], {f"production/east/{layer}": [service(BALANCER, "novacron-dwcp-gateway")]})
    assert setting in risk.fix
