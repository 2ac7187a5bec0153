"""Environments that run in one cluster."""

import json

import pytest
import yaml

from charts_py import RegionApp, check, load_region
from charts_py.contract import labels
from charts_py.resources.prerequisites.prerequisites import REGIONS_PATH, check_prerequisites, required_paths
from charts_py.validation.schemas.served_apis import served_apis
from tests.fakes.shared_fleet import REGION, SHARED_OBJECTS, SharedFleet, shop_objects
from tests.fakes.team_fleet import cluster_role, config_map
from tests.in_process_cli import novacron, novacron_output
from tests.repository import changed_paths, git

pytestmark = pytest.mark.slow

RUNTIME = {"runtime": True, "version": "3.7.0"}
CRD = "CustomResourceDefinition.apiextensions.k8s.io widgets.example.com"


@pytest.fixture
def fleet(tmp_path):
    """Dev owns the shared objects."""
    git(tmp_path, "init", "-qb", "main")
    created = SharedFleet(root=tmp_path)
    created.write(".gitignore", "/.novacron/\n")
    created.add_shop("dev")
    created.add_shop("staging")
    created.set_objects("dev/shared", *SHARED_OBJECTS)
    return created


def failure(fleet, *options):
    before = fleet.generated_files()
    result = novacron(fleet, "synth", *options)
    assert result.returncode in (1, 2)
    assert fleet.generated_files() == before
    return (result.stdout + result.stderr).replace(f"{fleet.root}/", "")


def set_add_ons(fleet, environment, *keys, **settings):
    fleet.set_environment(environment, defaults={"addOns": {key: {} for key in keys}}, **settings)


def add_on_waves(fleet):
    waves = {}
    for file in fleet.root.glob("argocd/applicationsets/add-ons/*/*.yaml"):
        for application in yaml.safe_load_all(file.read_text()):
            metadata = application["metadata"]
            name = metadata["name"].removeprefix("novacron-").replace(f"-{REGION}-", " ")
            waves[name] = int(metadata["annotations"][labels.SYNC_WAVE])
    return waves


def test_references_resolve_only_in_the_same_cluster(fleet):
    fleet.commit()
    findings = check(RegionApp(load_region(f"staging/{REGION}", root=fleet.root)), root=fleet.root)
    assert [finding for finding in findings if finding.severity == "error"] == []

    fleet.change("fleet/staging.yaml", "nonprod", "another")
    output = failure(fleet)
    assert "schema-missing: Widget.example.com shop-staging/web" in output
    assert "priority-class-missing: Deployment.apps shop-staging/web" in output


def test_custom_resource_is_validated_against_the_crd_of_the_neighbor(fleet):
    *others, widget = shop_objects("staging")
    fleet.set_objects("staging/shop", *others, {**widget, "colour": "red"})
    assert "unknown fields: 'colour'" in failure(fleet)


@pytest.mark.parametrize("options", [(), ("--environment", "dev"), ("--environment", "staging")])
def test_object_of_both_environments_is_one_error_with_both_sources(fleet, options):
    fleet.set_objects("dev/roles", cluster_role("reader"))
    fleet.set_objects("staging/access", cluster_role("reader"))

    output = failure(fleet, *options)
    assert output.count("ClusterRole.rbac.authorization.k8s.io reader") == 1
    assert "fleet/manifests/dev/roles/objects.yaml:1" in output
    assert "fleet/manifests/staging/access/objects.yaml:1" in output


def test_object_that_the_app_creates_in_both_environments_names_its_line(fleet):
    fleet.set_chart("roles", cluster_role("reader"))
    output = failure(fleet)
    assert f"reader (dev/{REGION}, staging/{REGION})" in output
    assert "fleet/app/team_roles.py:13" in output


def test_at_most_one_environment_has_the_runtime(fleet):
    set_add_ons(fleet, "staging", **RUNTIME)
    set_add_ons(fleet, "dev", "istio")  # It needs the runtime's metrics-server.
    fleet.commit()

    set_add_ons(fleet, "dev", "metricsServer")
    assert "also installs metricsServer" in failure(fleet)

    fleet.set_environment("dev", **RUNTIME)
    assert "(fleet/dev.yaml) already runs NovaCron's runtime in cluster nonprod" in failure(fleet)


def test_add_on_of_both_environments_names_both_lines(fleet):
    set_add_ons(fleet, "dev", "certManager")
    set_add_ons(fleet, "staging", "certManager")
    output = failure(fleet)
    assert "fleet/staging.yaml:7" in output
    assert "(fleet/dev.yaml:7) also installs certManager" in output


@pytest.mark.parametrize("cluster", ["nonprod", "another"])
def test_add_on_whose_dependency_no_environment_lists_is_an_error(fleet, cluster):
    set_add_ons(fleet, "staging", "openTelemetry", regions=[{"name": REGION, "cluster": cluster}])
    assert "this add-on needs certManager" in failure(fleet)


def test_add_on_serves_the_neighbor_and_changes_its_owner_without_being_pruned(fleet):
    set_add_ons(fleet, "dev", "certManager", regions=[{"name": "a"}, {"name": REGION, "cluster": "nonprod"}])
    set_add_ons(fleet, "staging", "openTelemetry")
    fleet.commit()
    waves = add_on_waves(fleet)
    assert waves["dev cert-manager"] < waves["staging opentelemetry-operator"]
    assert "cert-manager.io/v1/Certificate" in served_apis(load_region(f"staging/{REGION}", root=fleet.root))

    fleet.set_environment("dev")
    set_add_ons(fleet, "staging", "openTelemetry", "certManager")
    fleet.commit()
    assert add_on_waves(fleet).keys() == {"staging cert-manager", "staging opentelemetry-operator"}


def test_owner_can_be_removed_only_after_it_has_handed_over_the_shared_objects(fleet):
    fleet.commit()
    fleet.remove_objects("dev/shared")
    assert "shop-staging/web" in failure(fleet)

    fleet.set_objects("staging/shared", *SHARED_OBJECTS)
    fleet.commit()
    assert f"staging/{REGION}/app/shared" in fleet.effects()[CRD][1]
    # Nothing is deleted, but the new owner's AppProject gains the cluster-scoped kinds.
    report = novacron_output(fleet, "diff", "HEAD^", "--fail-on", "danger", code=1)
    assert report.count("DANGER:") == report.count("DANGER: more-rights: the team gains cluster-scoped") == 1

    before = fleet.generated_files()
    fleet.remove_environment("dev")
    fleet.commit()
    assert [path for path in changed_paths(before, fleet.generated_files()) if "staging" in path] == []
    assert [name for name in fleet.effects() if "shop-dev" not in name] == []


def test_environment_is_not_written_while_its_neighbor_is_invalid(fleet):
    fleet.commit()
    fleet.remove_objects("dev")
    fleet.set_objects("staging/shared", *SHARED_OBJECTS)
    fleet.set_environment("staging", misspelled=True)
    assert "misspelled" in failure(fleet, "--environment", "dev")


def test_diff_sees_the_objects_of_the_neighbor(fleet):
    fleet.set_environment("staging", defaults={"existing": {"Namespace shop-dev": "dev"}})
    fleet.set_objects("staging/guest", config_map("shop-dev", "guest"))
    fleet.commit()
    fleet.remove_objects("dev/shop")
    fleet.commit()

    report = json.loads(novacron_output(fleet, "diff", "HEAD^", "--json"))
    (verdict,) = (each for each in report["verdicts"] if each["object"] == "Namespace shop-dev")
    assert "deleted with it: ConfigMap shop-dev/guest" in str(verdict["risks"])


@pytest.mark.parametrize(("environment", "is_foreign"), [("staging", False), ("production", True)])
def test_doctor_accepts_only_the_runtime_of_a_neighbor(fleet, environment, is_foreign):
    fleet.set_environment("staging", **RUNTIME)
    dev = load_region(f"dev/{REGION}", root=fleet.root)
    annotations = {labels.TRACKING_ID: f"novacron-{environment}-{REGION}-core:"}
    responses = {path: {} for path in required_paths(dev)}
    responses[REGIONS_PATH] = {"items": [{"metadata": {"name": REGION, "annotations": annotations}}]}

    checks = [each.name for each in check_prerequisites(dev, responses)]
    assert ("a cluster of its own" in checks) is is_foreign
