"""The life of a host of `expose` in a fleet repository: its owners, its load balancer and its diffs."""

import pytest
import yaml

from charts_py.contract.exposure import Exposure, exposure_of, fallback_for, host_name
from charts_py.contract.labels import SYNC_WAVE
from charts_py.contract.manifest import ObjectId, object_id
from charts_py.resources.mesh import exposures
from charts_py.resources.network import dns
from tests.fakes.exposed_fleet import (
    API_PATH,
    EXPOSE,
    HOST,
    ExposedFleet,
    expose_service,
    gateway,
    manifest,
    team_objects,
    virtual_service,
    widen_the_host_of_an_overridden_team,
)
from tests.in_process_cli import novacron
from tests.repository import git

pytestmark = pytest.mark.slow

PUBLIC = {
    "annotations": {"service.beta.kubernetes.io/aws-load-balancer-scheme": "internet-facing"},
    "loadBalancerClass": "service.k8s.aws/nlb",
}
PRIVATE = {"type": "ClusterIP"}
EXPOSED = ("danger", "service-exposed")
HOST_AND_CLAIM = ["Certificate", "Gateway", "Secret", "VirtualService"]
URL = f"https://{HOST}/"
IN_REGION = f'app.core.mesh.expose(web, host="{HOST}", publish=region.name == "{{}}")'
HAND_WRITTEN = (gateway("shop/public", HOST), virtual_service("shop/public", HOST, "public"))


def gateway_service(fleet):
    applications = yaml.safe_load_all(
        (fleet.root / "argocd/applicationsets/add-ons/lab/one.yaml").read_text()
    )
    (source,) = (
        each["spec"]["source"] for each in applications if each["spec"]["source"]["chart"] == "gateway"
    )
    return source["helm"]["valuesObject"]["service"]


def kinds(fleet, directory):
    files = fleet.root.glob(f"generated/lab/{directory}/*.yaml")
    return sorted(file.name.partition(".")[0].partition("_")[0] for file in files)


def served(core, team):
    """Return the Service behind each URL if `core` and the team run these versions of their manifests."""
    routes = {ObjectId.of(each).name: each for each in team if each["kind"] == "VirtualService"}
    result = {}
    for claim in filter(exposure_of, core):
        delegates = [rule["delegate"]["name"] for rule in claim["spec"]["http"]]
        if route := next((routes[name] for name in delegates if name in routes), None):
            (destination,) = route["spec"]["http"][0]["route"]
            result[str(exposure_of(claim))] = destination["destination"]["host"].partition(".")[0]
    return result


def halves(fleet):
    """Return the team's manifests in `core`, and those of its own Application."""
    directories = (fleet.root / "generated/lab/one" / each for each in ("core/app/shop", "app/shop"))
    return [[fleet.read(file) for file in directory.glob("*.yaml")] for directory in directories]


def synth_error(fleet):
    result = novacron(fleet, "synth")
    assert result.returncode != 0
    return " ".join((result.stdout + result.stderr).split())


def with_two_regions(fleet):
    with fleet.editing() as settings:
        settings["regions"].append({"name": "two"})


def test_first_host_gets_the_load_balancer_and_one_risk_and_the_team_gains_no_namespace(tmp_path):
    fleet = expose_service(tmp_path)

    assert kinds(fleet, "one/core/app/shop") == HOST_AND_CLAIM
    (project,) = tmp_path.glob("argocd/applicationsets/app/lab/shop/AppProject*")
    assert [each["namespace"] for each in fleet.read(project)["spec"]["destinations"]] == ["shop"]
    assert gateway_service(fleet) == PUBLIC
    assert fleet.risks() == [EXPOSED]
    report = fleet.report()
    assert f"https://{HOST}/ exposes port 80 of Service shop/web" in str(report)
    (balancer,) = (each for each in report["verdicts"] if each["object"].endswith("-istio-gateway"))
    assert {cause.partition(":")[0] for cause in balancer["causes"]} == {"fleet/app/main.py"}


def test_core_prunes_the_secret_of_a_host_after_its_certificate_and_manages_none_of_its_content(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    by_kind = {each["kind"]: each for each in halves(fleet)[0]}
    secret, certificate = by_kind["Secret"], by_kind["Certificate"]

    assert ObjectId.of(secret) == object_id("Secret", "istio-system", certificate["spec"]["secretName"])
    assert secret.keys() == {"apiVersion", "kind", "metadata"}
    waves = [int(each["metadata"]["annotations"][SYNC_WAVE]) for each in (secret, certificate)]
    assert waves[0] < waves[1]
    assert "secret-made-twice" not in str(novacron(fleet, "synth", "--all-warnings", "--json").stdout)

    fleet.set_teams(shop="")
    fleet.commit()
    fleet.commit("--forget-removed")
    effects = {each["object"]: each["effect"] for each in fleet.report()["verdicts"]}
    assert effects[str(ObjectId.of(secret))] == "pruned"


def test_dns_settings_that_only_the_app_uses_get_no_warning(tmp_path):
    result = novacron(ExposedFleet.with_teams(tmp_path, shop=EXPOSE), "synth", "--all-warnings")
    assert "no effect" not in result.stdout + result.stderr


def test_removed_call_ends_the_route_at_once_and_keeps_the_host_until_the_cleanup(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    grants = {name: yaml.safe_load(content) for name, content in fleet.grants().items()}
    (claim,) = filter(exposure_of, grants.values())
    del claim["spec"]["http"][1]  # A kept claim has no fallback.

    fleet.set_teams(shop="")
    fleet.commit()
    assert "VirtualService" not in kinds(fleet, "one/app/shop")
    assert {name: yaml.safe_load(content) for name, content in fleet.grants().items()} == grants
    assert gateway_service(fleet) == PUBLIC
    assert fleet.risks() == [("warning", "access-kept"), ("warning", "route-removed")]

    fleet.commit("--forget-removed")
    assert (fleet.grants(), gateway_service(fleet)) == ({}, PRIVATE)
    # The other risks are those of the AppProjects, which no longer allow the kinds.
    assert [each for each in fleet.risks() if each[1] != "record-dropped"] == [("warning", "access-revoked")]

    fleet.override("app/shop", "HEAD~2")
    fleet.commit()
    assert ("warning", "access-missing") in fleet.risks()


@pytest.mark.parametrize(("layers", "is_missing"), [(["core"], True), (["core", "app/shop"], False)])
def test_new_path_is_missing_if_only_core_is_overridden(tmp_path, layers, is_missing):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    for layer in layers:
        fleet.override(layer, "HEAD")
    fleet.commit()

    fleet.set_teams(shop=API_PATH)
    fleet.commit()

    assert (("warning", "access-missing") in fleet.risks()) == is_missing


@pytest.mark.parametrize(
    ("call", "new_url"),
    [(API_PATH, f"https://{HOST}/api"), (EXPOSE.replace("shop.", "store."), "https://store.example.com/")],
    ids=["path", "host"],
)
def test_service_with_a_new_url_is_reachable_whichever_half_is_released_first(tmp_path, call, new_url):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    old_core, old_team = halves(fleet)

    fleet.set_teams(shop=call)
    fleet.commit()
    new_core, new_team = halves(fleet)

    assert served(old_core, new_team) == {URL: "web"}
    assert served(new_core, old_team) == {URL: "web", new_url: "web"}
    assert served(new_core, new_team) == {new_url: "web"}
    assert fleet.risks() == [EXPOSED, ("warning", "access-kept"), ("warning", "route-removed")]
    assert novacron(fleet, "synth", "--check").returncode == 0


def test_url_follows_the_teams_release_to_another_service(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    old_core, old_team = halves(fleet)

    rename = 'web.add_json_patch(cdk8s.JsonPatch.replace("/metadata/name", "next"))'
    fleet.set_teams(shop=f"{rename}; {EXPOSE}")
    fleet.commit()
    new_core, new_team = halves(fleet)

    assert (served(old_core, new_team), served(new_core, old_team)) == ({URL: "next"}, {URL: "web"})


def test_new_claim_that_reaches_an_overridden_release_is_reported(tmp_path):
    fleet = widen_the_host_of_an_overridden_team(tmp_path)

    problems = [risk["consequence"] for each in fleet.report()["verdicts"] for risk in each["risks"]]
    assert f"{URL} exposes port 80 of Service shop/web to clients outside the cluster" in problems


def test_fallback_that_leads_to_another_service_is_reported(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    name = fallback_for(object_id("Service", "shop", "web"), 80).name
    admin = manifest("v1", "Service", "shop/admin", {"selector": {"app": "web"}, "ports": [{"port": 80}]})
    rules = [{"route": [{"destination": {"host": "admin"}}]}]

    fleet.set_teams(shop=f'{EXPOSE}; Manifests(web.chart, "admin", [{admin!r}])')
    with fleet.editing() as settings:
        settings["defaults"]["patches"] = {f"VirtualService/shop/{name}": {"spec": {"http": rules}}}
    fleet.commit()

    assert EXPOSED in fleet.risks()


def test_route_that_returns_to_a_kept_claim_is_reported_as_an_exposure(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    for call in ("", EXPOSE):
        fleet.set_teams(shop=call)
        fleet.commit()

    assert fleet.risks() == [EXPOSED]


def test_patch_revokes_a_kept_claim_with_its_host(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    fleet.set_teams(shop="")
    fleet.commit()
    record = (tmp_path / "generated/lab/one/core/app/shop/grants.txt").read_text()

    fleet.revoke(record.split()[-1])
    fleet.commit()

    assert (fleet.grants(), gateway_service(fleet)) == ({}, PRIVATE)


def test_shared_host_outlives_the_chart_that_had_its_gateway(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE, blog="")
    fleet.set_teams(shop=EXPOSE, blog=API_PATH)
    fleet.commit()
    assert fleet.risks() == [EXPOSED]
    assert "takes that path from the namespace shop" in str(fleet.report())

    fleet.set_teams(blog="")
    fleet.commit()

    assert kinds(fleet, "one/core/app/shop") == []
    assert kinds(fleet, "one/core/app/blog") == HOST_AND_CLAIM


def test_removed_path_of_a_shared_host_breaks_no_reference(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE, blog=API_PATH)

    fleet.set_teams(shop=EXPOSE, blog="")
    fleet.commit()

    assert fleet.risks() == [("warning", "access-kept"), ("warning", "route-removed")]


def test_host_that_changes_its_owner_revokes_the_kept_claim_and_is_reported(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE, blog="")

    fleet.set_teams(shop="", blog=EXPOSE)
    fleet.commit()

    assert fleet.grants() == {}
    assert fleet.risks() == [EXPOSED, ("warning", "access-revoked"), ("warning", "route-removed")]


def test_team_keeps_its_earlier_path_inside_its_new_one(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=API_PATH.replace("/api", "/api/v1"))

    fleet.set_teams(shop=API_PATH)
    fleet.commit()

    assert kinds(fleet, "one/core/app/shop") == [*HOST_AND_CLAIM, "VirtualService"]


def test_only_one_region_may_publish_a_host_and_a_kept_gateway_yields_to_it(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    with_two_regions(fleet)
    error = synth_error(fleet)
    assert f"lab/one, lab/two all publish {HOST}" in error
    assert "fleet/app/main.py:" in error
    assert "host-published-twice" in error

    fleet.set_teams(shop=IN_REGION.format("one"))
    fleet.commit()
    assert kinds(fleet, "two/core/app/shop") == HOST_AND_CLAIM

    fleet.set_teams(shop=f'region.name == "two" and {EXPOSE}')
    fleet.commit()
    assert fleet.grants("one") == {}


def test_record_follows_the_promotion_of_a_standby(tmp_path):
    call = f'app.core.mesh.expose(web, host="{HOST}", publish=region.is_postgresql_primary)'
    fleet = ExposedFleet.with_teams(tmp_path, shop=call)

    def is_published(region):
        (file,) = tmp_path.glob(f"generated/lab/{region}/core/app/shop/Gateway*")
        return not dns.is_ignored(fleet.read(file))

    for key, expected in (("replicaOf", [True, False]), ("promotedFrom", [False, True])):
        with fleet.editing() as settings:
            settings["regions"] = [
                {
                    "name": name,
                    "backup": {"enabled": True, "bucket": {"name": f"acme-{name}", "region": "us-east-1"}},
                    "postgresql": {key: "one"} if name == "two" else {},
                }
                for name in ("one", "two")
            ]
        fleet.commit()
        assert [is_published("one"), is_published("two")] == expected


def test_other_team_cannot_point_an_exposed_host_elsewhere(tmp_path):
    def endpoint(name, record_type):
        record = {"dnsName": f"{HOST}.", "recordType": record_type, "targets": ["192.0.2.1"]}
        return manifest("externaldns.k8s.io/v1alpha1", "DNSEndpoint", f"blog/{name}", {"endpoints": [record]})

    alias = manifest("v1", "Service", "blog/alias", {"type": "ExternalName", "externalName": "example.org"})
    alias["metadata"]["annotations"] = {"external-dns.kubernetes.io/hostname": f"blog.example.com, {HOST}"}
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    fleet.set_directory(
        "blog", *team_objects("blog"), endpoint("address", "A"), endpoint("text", "TXT"), alias
    )

    error = synth_error(fleet)
    assert "host-published-twice: DNSEndpoint.externaldns.k8s.io blog/address" in error
    assert "host-published-twice: Service blog/alias" in error
    assert "blog/text" not in error

    fleet.set_teams(shop=EXPOSE.replace(")", ", publish=False)"))
    assert novacron(fleet, "synth").returncode == 0


def test_error_about_a_hand_written_route_names_its_own_file(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    fleet.set_directory("blog", *team_objects("blog"), virtual_service("blog/public", HOST, "public"))

    error = synth_error(fleet).partition("warning:")[0]
    assert "host-taken" in error
    assert "fleet/manifests/lab/blog/" in error
    assert "fleet/app/main.py" not in error


def test_two_environments_cannot_publish_one_host(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE)
    settings = (tmp_path / "fleet/lab.yaml").read_text()

    fleet.write("fleet/live.yaml", settings.replace(": lab", ": live").replace("name: one", "name: two"))

    assert f"lab/one, live/two all publish {HOST}" in synth_error(fleet)


def test_hand_written_gateway_has_a_load_balancer_while_git_or_an_override_has_it(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    assert gateway_service(fleet) == PRIVATE

    fleet.set_teams(*HAND_WRITTEN, shop="")
    fleet.commit()
    assert gateway_service(fleet) == PUBLIC

    fleet.set_teams(shop="", blog="")
    fleet.override("app/shop", "HEAD")
    fleet.commit()
    assert gateway_service(fleet) == PUBLIC

    fleet.set_teams(shop="", blog=EXPOSE)
    assert f"at the commit of an override, it serves {HOST}" in synth_error(fleet)


def test_core_can_roll_back_to_the_previous_owner_of_a_host(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop=EXPOSE, blog="")
    fleet.set_teams(shop="", blog=EXPOSE)
    fleet.commit()

    fleet.override("core", "HEAD^")

    assert novacron(fleet, "synth").returncode == 0


def test_route_for_a_service_in_a_manifest_directory_belongs_to_that_team(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    fleet.set_directory("blog", *team_objects("blog"))
    fleet.set_teams(shop=EXPOSE.replace("web", 'app.core.fleet_manifests.object("Service")'))
    fleet.commit()

    assert kinds(fleet, "one/app/blog") == ["VirtualService", "VirtualService"]
    assert kinds(fleet, "one/core/app/blog") == HOST_AND_CLAIM


def test_imitation_of_a_hosts_certificate_crosses_the_teams_boundary(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    name = host_name(HOST)
    spec = {"secretName": name, "dnsNames": ["bank.example.com"], "issuerRef": {"name": "letsencrypt"}}
    certificate = manifest("cert-manager.io/v1", "Certificate", f"istio-system/{name}", spec)

    fleet.set_teams(shop=f'Manifests(web.chart, "own", [{certificate!r}])')
    fleet.commit()

    assert fleet.grants() == {}
    assert ("danger", "more-rights") in fleet.risks()


@pytest.mark.parametrize(
    "addition",
    [{"gateways": ["other"]}, {"tcp": [{"route": [{"destination": {"host": "db.blog.svc.cluster.local"}}]}]}],
    ids=["gateway", "protocol"],
)
def test_claim_that_exposes_more_than_its_route_stays_with_the_team_and_is_reported(tmp_path, addition):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    claim = exposures.claim(Exposure(namespace="shop", host=HOST, path="/"))
    claim["spec"] |= addition

    fleet.set_teams(shop=f'Manifests(web.chart, "own", [{claim!r}])')
    fleet.commit()

    assert fleet.grants() == {}
    assert {("danger", "more-rights"), EXPOSED} <= set(fleet.risks())


def test_shared_application_reports_an_exposure_and_its_removal_once(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    with fleet.editing() as settings:
        settings["applications"] = "shared"
    fleet.commit()

    for call, risk in ((EXPOSE, EXPOSED), ("", ("warning", "route-removed"))):
        fleet.set_teams(shop=call)
        fleet.commit()
        assert fleet.risks() == [risk]


def set_service(fleet, service):
    with fleet.editing() as settings:
        settings["defaults"]["addOns"] = {"istio": {"values": {"gateway": {"service": service}}}}


def test_load_balancer_that_ends_without_a_removed_gateway_is_a_danger(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    set_service(fleet, {"type": "LoadBalancer"})
    fleet.commit()
    assert EXPOSED in fleet.risks()

    set_service(fleet, {})
    fleet.commit()
    assert fleet.risks() == [("danger", "load-balancer-replaced")]


def test_load_balancer_is_its_own_risk_if_it_also_exposes_an_older_gateway(tmp_path):
    fleet = ExposedFleet.with_teams(tmp_path, shop="")
    fleet.set_teams(*HAND_WRITTEN, shop="", blog="")
    set_service(fleet, PRIVATE)
    fleet.commit()

    fleet.set_teams(*HAND_WRITTEN, shop="", blog=EXPOSE.replace("shop.", "blog."))
    set_service(fleet, {})
    fleet.commit()

    assert fleet.risks() == [EXPOSED, EXPOSED]


def with_api_host(root):
    fleet = ExposedFleet.with_teams(root, shop="")
    with fleet.editing() as settings:
        settings["regions"][0]["api"] = {"host": "api.example.com"}
    fleet.commit()
    return fleet


@pytest.mark.parametrize("change", [{"api": {}}, {"api": {}, "dns": None}], ids=["binding", "policy"])
def test_host_policy_ends_with_its_host_without_a_danger(tmp_path, change):
    fleet = with_api_host(tmp_path)

    with fleet.editing() as settings:
        settings["regions"][0] |= change
    fleet.commit()

    assert ("danger", "admission-weakened") not in fleet.risks()


@pytest.mark.parametrize("file", ["Binding.*public-hosts-api", ".*public-hosts"], ids=["binding", "policy"])
def test_end_of_the_host_policy_is_a_danger_while_its_host_remains(tmp_path, file):
    fleet = with_api_host(tmp_path)

    (path,) = tmp_path.glob(f"generated/lab/one/core/**/ValidatingAdmissionPolicy{file}.yaml")
    path.unlink()
    git(tmp_path, "commit", "--all", "--message=Delete a part of the policy")

    assert ("danger", "admission-weakened") in fleet.risks()
