"""`novacron diff` reports a team that crosses its boundary, but blocks neither routine work nor overrides."""

import pytest

from charts_py.contract.version import VERSION
from tests.fakes.reviewed_change import manifest
from tests.fakes.routes import http_route, ingress, virtual_service
from tests.fakes.schemaless_crd import schemaless_crd
from tests.in_process_cli import novacron, novacron_output
from tests.platform import guides
from tests.review.overridden_fleet import OverriddenFleet, settings
from tests.review.small_fleet import FLEET, URL, SmallFleet, all_risks, risks

pytestmark = pytest.mark.slow

DANGER = "danger more-rights AppProject"
IN_KUBE_SYSTEM = settings(1, "kube-system")
PRIORITY = manifest("PriorityClass.scheduling.k8s.io", "urgent", {"value": 1000}, namespace="")
PAYMENTS = [settings(1, "payments"), ingress(namespace="payments")]
PLATFORM = f"""
environment: lab
version: {VERSION}
applications: separate
argocd: {{mode: hub, repoURL: "{URL}", namespace: delivery}}
defaults:
  security: {{certificates: cert-manager, issuer: {{name: company}}}}
  secrets: {{store: company}}
  serviceMesh: {{enabled: true}}
  monitoring: {{prometheus: true, namespace: metrics}}
  existing: {{Namespace delivery: the platform team}}
  consensus: {{rights: [{{name: default, namespace: shop, prefix: shop/, may: write}}]}}
  postgresql: {{}}
  redis: {{users: true}}
  traces: {{}}
regions: [{{name: east, api: {{host: api.example.com}}}}]
"""
APP = """
import cdk8s
import cdk8s_plus_35 as kplus
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    kplus.Namespace(chart, "namespace", metadata={"name": "shop"})
    web = kplus.Deployment(chart, "web", containers=[kplus.ContainerProps(image="example.com/web:1")])
    app.core.postgresql.add_database(web)
    app.core.redis.add_user(web)
    for layer in app.layers:
        for component in layer.components.values():
            if hasattr(component, "allow_from"):
                component.allow_from(web, egress=True)
    return app
"""


@pytest.fixture
def fleet(tmp_path):
    return OverriddenFleet.with_layout(tmp_path)


@pytest.fixture
def platform(tmp_path):
    fleet = SmallFleet.uncommitted(tmp_path)
    fleet.write({FLEET: PLATFORM})
    fleet.set_objects()
    fleet.commit()
    return fleet


def consequences(report, rule):
    return "\n".join(risk["consequence"] for risk in all_risks(report) if risk["rule"] == rule)


@pytest.mark.parametrize("mode", ["hub", "per-cluster"])
@pytest.mark.parametrize(("team", "foreign"), [("shop", IN_KUBE_SYSTEM), ("newcomer", PRIORITY)])
def test_foreign_object_is_a_danger_once_and_not_again_in_a_new_region(tmp_path, mode, team, foreign):
    fleet = OverriddenFleet.with_layout(tmp_path, mode=mode)
    fleet.set_objects(**{team: [foreign]})
    assert DANGER in risks(fleet.report(code=1))

    fleet.commit()
    fleet.change(FLEET, "- name: north", "- name: north\n- name: south")
    fleet.set_objects()
    assert not consequences(fleet.report(code=0), "more-rights")


def test_declared_namespaces_of_the_guide_refuse_others_and_do_not_replace_the_waiver(fleet):
    fleet.set_argocd(layers=guides.settings("team-applications", "namespaces:")["argocd"]["layers"])
    fleet.write({"fleet/manifests/lab/shop/dns.yaml": [IN_KUBE_SYSTEM]})
    refusal = novacron(fleet, "synth")
    assert refusal.returncode == 1
    assert "has not declared the namespace kube-system" in refusal.stdout + refusal.stderr

    fleet.set_argocd(layers={"app/shop": {"namespaces": ["shop", "kube-system"]}})
    fleet.set_objects()
    (waiver,) = fleet.report(code=1)["suggested_waivers"]
    assert "novacron-lab-app-shop" in waiver["yaml"]


def test_constructs_for_a_team_stay_within_its_boundary(platform):
    platform.write({"fleet/app/main.py": APP})
    platform.synth()
    assert "the team gains" not in consequences(
        platform.report("--synth-check", "success", code=0), "more-rights"
    )


def test_configured_namespaces_and_the_api_host_belong_to_the_platform(platform):
    platform.set_objects(shop=[settings(1, "delivery"), ingress("api.example.com", namespace="metrics")])
    report = platform.report(code=1)
    for namespace in ("delivery", "metrics"):
        assert f"{namespace} of the platform" in consequences(report, "more-rights")
    assert "novacron/novacron-api" in consequences(report, "route-shared")


@pytest.mark.parametrize("route", [ingress, http_route, virtual_service])
def test_shared_route_is_a_danger_only_when_it_is_added(fleet, route):
    fleet.change(
        FLEET, "  existing:", "  existing:\n    Gateway.networking.istio.io edge/internal: the platform team"
    )
    crd = schemaless_crd("HTTPRoute", "gateway.networking.k8s.io", "v1")
    fleet.write({"schemas/httproute.yaml": [crd]})
    fleet.release(payments=[route(namespace="payments")])
    copy = route()
    fleet.set_objects(shop=[copy])
    report = fleet.report(code=1)
    assert f"danger route-shared {copy['kind']}" in risks(report)
    assert "payments/public" in consequences(report, "route-shared")

    fleet.commit()
    copy["metadata"]["labels"] = {"release": "2"}
    fleet.set_objects(shop=[copy])
    assert not risks(fleet.report(code=0))


def test_host_that_one_team_takes_over_and_serves_twice_is_not_shared(fleet):
    fleet.release(payments=PAYMENTS)
    fleet.set_objects(payments=PAYMENTS[:1], shop=[ingress(), ingress(name="canary")])
    assert not consequences(fleet.report(code=0), "route-shared")


def test_route_that_moves_to_another_team_is_shared_with_the_one_that_stays(fleet):
    fleet.release(shop=[ingress(), ingress(name="canary")])
    fleet.set_objects(shop=[ingress()], newcomer=[ingress(name="canary")])
    assert "shop/public" in consequences(fleet.report(code=1), "route-shared")


def test_override_that_restores_grants_and_a_shared_route_only_warns(fleet):
    old = fleet.release(
        shop=[IN_KUBE_SYSTEM, PRIORITY, ingress(), manifest("ConfigMap", "a", namespace="payments")]
    )
    fleet.release(shop=[settings(2)], payments=PAYMENTS)
    novacron_output(fleet, "synth", "--forget-removed")
    fleet.commit()

    fleet.override(west=old)
    assert {"warning more-rights AppProject", "warning route-shared Ingress"} <= risks(fleet.report(code=0))


def test_override_hides_no_danger_of_a_release_and_its_removal_only_warns(fleet):
    fleet.override(east=fleet.release(payments=PAYMENTS))
    fleet.set_objects(shop=[IN_KUBE_SYSTEM, ingress()])
    assert {DANGER, "danger route-shared Ingress"} <= risks(fleet.report(code=1))

    fleet.commit()
    fleet.override()
    assert "warning route-shared Ingress" in risks(fleet.report(code=0))
