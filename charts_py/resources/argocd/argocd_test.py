from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import order
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.argocd.objects import sync_wave
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.add_ons import AddOns
from charts_py.contract.settings.databases import Redis
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd import health, install
from charts_py.resources.argocd.argocd import Files, files, jsonnet_programs
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.layers import LayerObjects
from charts_py.resources.argocd.projects import Destination, Grants

REPO = "https://git.example/novacron.git"
NAMESPACE = ObjectId(group="", kind="Namespace", namespace="", name="novacron")
DEPLOYMENT = ObjectId(group="apps", kind="Deployment", namespace="novacron", name="novacron-api")
DAEMONSET = ObjectId(group="apps", kind="DaemonSet", namespace="novacron", name="novacron-dwcp-network")
SCHEDULE = ObjectId(group="velero.io", kind="Schedule", namespace="velero", name="novacron-hourly-backup")


def environment(name: str, regions: Sequence[str], **argocd: Any) -> Environment:
    return Environment(
        name=name,
        version="3.0.0",
        argocd=ArgoCd(**{"mode": "hub", "repo_url": REPO, **argocd}),
        regions=tuple(
            Region(
                environment=name, name=region, cluster=f"{name}-{region}", version="3.0.0", position=position
            )
            for position, region in enumerate(regions)
        ),
    )


PRODUCTION = environment("production", ["us", "eu"])
STAGING = environment("staging", ["us"])
LAYER_OBJECTS: LayerObjects = {
    ("production", "us", "core"): [NAMESPACE, DEPLOYMENT, SCHEDULE],
    ("production", "eu", "core"): [NAMESPACE, DEPLOYMENT],
    ("production", "us", "dwcp"): [DAEMONSET],
    ("production", "eu", "dwcp"): [DAEMONSET],
    ("staging", "us", "core"): [NAMESPACE, DEPLOYMENT],
}

PROJECT = "applicationsets/core/AppProject.argoproj.io_argocd_novacron-core.yaml"


def by_kind(generated: Files, path: str) -> dict[str, Manifest]:
    return {obj["kind"]: obj for obj in generated[path]}


def application_set(generated: Files, env: str) -> dict[str, Any]:
    return by_kind(generated, f"applicationsets/core/{env}.yaml")["ApplicationSet"]["spec"]


def region_applications(generated: Files, layer: str = "core") -> list[Manifest]:
    """Return the Applications that the production rollout creates."""
    return generated[f"rollouts/production/{layer}/applications.jsonnet"]


def test_mode_none_generates_no_files() -> None:
    assert files([environment("lab", ["one"], mode="none")], {("lab", "one", "core"): [DEPLOYMENT]}) == {}


def test_manually_applied_file_is_unchanged_when_the_fleet_grows() -> None:
    before = files([STAGING], LAYER_OBJECTS)
    after = files([PRODUCTION, STAGING], LAYER_OBJECTS)
    assert before["novacron-core.yaml"] == after["novacron-core.yaml"]


def test_removing_a_region_preserves_its_workloads() -> None:
    assert application_set(files([STAGING], LAYER_OBJECTS), "staging")["syncPolicy"] == {
        "preserveResourcesOnDeletion": True
    }
    generated = files([PRODUCTION], LAYER_OBJECTS)
    rollout = application_set(generated, "production")["template"]
    assert rollout["metadata"]["finalizers"] == ["resources-finalizer.argocd.argoproj.io"]
    assert [
        application
        for application in region_applications(generated)
        if "finalizers" in application["metadata"]
    ] == []


def test_region_with_an_empty_layer_is_omitted_from_the_application_set() -> None:
    layer_objects = {
        key: value for key, value in LAYER_OBJECTS.items() if key != ("production", "eu", "core")
    }
    elements = application_set(files([PRODUCTION], layer_objects), "production")["generators"][0]["list"][
        "elements"
    ]
    assert [element["region"] for element in elements] == ["us"]
    assert not jsonnet_programs(files([environment("production", ["us"])], layer_objects))


def test_per_cluster_mode_syncs_each_region_to_the_local_cluster() -> None:
    per_cluster = environment("production", ["us", "eu"], mode="per-cluster")
    generated = files([per_cluster], LAYER_OBJECTS)
    root = by_kind(generated, "production/us/novacron-core.yaml")["Application"]
    assert root["metadata"]["name"] == "novacron-core"
    assert root["spec"]["source"]["path"] == "argocd/production/us/core"
    application = generated["production/us/core/novacron-production-us-core.yaml"][0]
    assert application["spec"]["destination"]["server"] == "https://kubernetes.default.svc"
    assert application["spec"]["source"]["path"] == "generated/production/us/core"
    assert not [path for path in generated if path.startswith("applicationsets")]


def test_hub_with_two_repository_urls_is_rejected() -> None:
    other = environment("staging", ["us"], repo_url="https://git.example/other.git")
    with pytest.raises(UserError, match=r"argocd\.repoURL is .* in production .* in staging"):
        files([PRODUCTION, other], LAYER_OBJECTS)


def test_custom_argocd_namespace_applies_to_all_objects() -> None:
    generated = files([environment("production", ["us", "eu"], namespace="gitops")], LAYER_OBJECTS)
    objects = [obj for objects_in_file in generated.values() for obj in objects_in_file]
    assert {obj["metadata"].get("namespace") for obj in objects} == {"gitops", None}
    template = by_kind(generated, "applicationsets/core/production.yaml")["ApplicationSet"]["spec"][
        "template"
    ]
    assert template["spec"]["destination"]["namespace"] == "gitops"


def test_existing_project_replaces_the_generated_projects() -> None:
    generated = files([environment("production", ["us", "eu"], project="platform")], LAYER_OBJECTS)
    assert "AppProject" not in {
        obj["kind"] for objects_in_file in generated.values() for obj in objects_in_file
    }
    root = by_kind(generated, "novacron-core.yaml")["Application"]
    template = by_kind(generated, "applicationsets/core/production.yaml")["ApplicationSet"]["spec"][
        "template"
    ]
    projects = {obj["spec"]["project"] for obj in (root, template, *region_applications(generated))}
    assert projects == {"platform"}


def test_single_fleet_policy_covers_all_manually_applied_objects() -> None:
    generated = files([PRODUCTION, STAGING], LAYER_OBJECTS)
    policy = by_kind(generated, "install/one-fleet.yaml")["ValidatingAdmissionPolicy"]["spec"]
    (rule,) = policy["matchConstraints"]["resourceRules"]
    applied = {
        each["metadata"]["name"]
        for path, objects_in_file in generated.items()
        if "/" not in path
        for each in objects_in_file
    }
    assert applied <= set(rule["resourceNames"])


def rollout_annotations(production):
    applications = files([production], LAYER_OBJECTS)["rollouts/production/core/applications.jsonnet"]
    return [application["metadata"]["annotations"] for application in applications]


def test_lost_region_keeps_its_application_and_follows_all_other_regions():
    lost, other = rollout_annotations(environment("production", ["us", "eu"], lost_regions=("us",)))
    assert (other[labels.SYNC_WAVE], lost[labels.SYNC_WAVE]) == ("0", "1")
    assert lost[labels.IGNORE_HEALTH] == "true"
    assert labels.IGNORE_HEALTH not in other


def test_add_ons_of_a_lost_region_follow_those_of_its_namesake_and_of_other_regions():
    fleet = []
    for each in (environment("production", ["us", "eu"], lost_regions=("us",)), STAGING):
        regions = tuple(replace(region, add_ons=AddOns()) for region in each.regions)
        fleet.append(replace(each, regions=regions))
    generated = files(fleet, LAYER_OBJECTS)

    def waves(region):
        applications = generated[f"applicationsets/add-ons/{region}.yaml"]
        return [int(each["metadata"]["annotations"][labels.SYNC_WAVE]) for each in applications]

    assert max(waves("staging/us")) < min(waves("production/eu")) < min(waves("production/us"))


@pytest.mark.parametrize(
    ("declared", "of_regions", "is_served"),
    [(None, "1.36", True), (None, "1.35", False), ("1.36", "1.33", True), ("1.35", "1.37", False)],
)
def test_mutating_policies_are_generated_only_where_they_are_served(declared, of_regions, is_served):
    production = environment("production", ["us", "eu"], kubernetes=declared)
    regions = tuple(replace(region, kubernetes=of_regions) for region in production.regions)
    production = replace(production, regions=regions)

    kinds = {policy["kind"] for policy in files([production], LAYER_OBJECTS)["install/syncs.yaml"]}
    assert "ValidatingAdmissionPolicy" in kinds
    assert ("MutatingAdmissionPolicy" in kinds) == is_served
    assert (labels.REFRESH in rollout_annotations(production)[0]) != is_served


def with_add_ons(regions, **argocd):
    production = environment("production", regions, **argocd)
    regions = tuple(replace(region, add_ons=AddOns()) for region in production.regions)
    objects = {("production", region.name, "core"): [DEPLOYMENT] for region in regions}
    return files([replace(production, regions=regions)], objects)


def add_on_applications(generated, region):
    return generated[f"applicationsets/add-ons/production/{region}.yaml"]


@pytest.mark.parametrize(
    ("settings", "awaited"),
    [
        ({}, ["", "a", "ab", "abc", "abcd"]),
        ({"wave_sizes": (1, 2)}, ["", "a", "a", "abc", "abc"]),
        ({"wave_sizes": (2, 9, 1)}, ["", "", "ab", "ab", "ab"]),
        ({"wave_sizes": (1,), "lost_regions": ("a",)}, ["bcde", "", "b", "b", "b"]),
        ({"lost_regions": ("a", "c")}, ["bde", "", "bde", "b", "bd"]),
    ],
)
def test_layers_and_add_ons_await_only_regions_in_earlier_sync_waves(settings, awaited):
    generated = with_add_ons("abcde", soak="10m", **settings)
    add_ons = [add_on_applications(generated, region)[0] for region in "abcde"]
    for applications in (region_applications(generated), add_ons):
        assert ["".join(order.earlier_regions(each)) for each in applications] == awaited
        assert len({each["metadata"]["labels"][labels.ORDER_SHARD] for each in applications}) == 1

        waves = dict(zip("abcde", map(sync_wave, applications), strict=True))
        for application, earlier in zip(applications, awaited, strict=True):
            assert all(waves[region] < sync_wave(application) for region in earlier)
            assert application["metadata"]["annotations"][labels.SOAK] == "600s"


@pytest.mark.parametrize(("soak", "refreshes"), [("10m", True), ("0s", False)])
def test_rollout_with_a_soak_refreshes_its_regions_and_ignores_that_difference(soak, refreshes):
    generated = with_add_ons("ab", soak=soak, kubernetes="1.36")
    for application in region_applications(generated):
        assert (labels.REFRESH in application["metadata"]["annotations"]) == refreshes
    assert (f'.metadata.annotations."{labels.REFRESH}"' in str(generated)) == refreshes


def test_add_ons_await_nothing_without_region_by_region():
    (application, *_) = add_on_applications(with_add_ons("ab", region_by_region=False), "b")
    assert order.earlier_regions(application) == []


def test_regions_use_client_side_diff_on_a_hub_without_admission_policies():
    generated = with_add_ons("ab", admission_policies=False)
    assert "AdmissionPolicy" not in str(
        [generated[path] for path in generated if path.startswith("install/")]
    )
    for application in (*region_applications(generated), *add_on_applications(generated, "a")):
        assert application["metadata"]["annotations"][labels.COMPARE_OPTIONS] == "ServerSideDiff=false"


def test_hub_server_replaces_the_default_address_everywhere():
    default, arn = "https://kubernetes.default.svc", "arn:aws:eks:us-east-1:111122223333:cluster/hub"
    assert str(with_add_ons("ab", hub_server=arn)) == str(with_add_ons("ab")).replace(default, arn)


def test_health_checks_of_a_region_s_objects_do_not_depend_on_its_features():
    (region,) = STAGING.regions
    variants = [replace(region, redis=Redis()), replace(region, redis=None), replace(region, runtime=False)]
    for variant in variants:
        generated = files([replace(STAGING, regions=(variant,))], LAYER_OBJECTS)
        assert set(generated[install.SETTINGS_FILE][0]["data"]) >= {health.REDIS_KEY, *health.RUNTIME_KEYS}


def test_custom_health_check_of_one_environment_is_in_every_form_of_the_settings():
    staging = environment("staging", ["us"], custom_health_check="return mine")
    generated = files([PRODUCTION, staging], LAYER_OBJECTS)
    entries = generated[install.SETTINGS_FILE][0]["data"]
    assert "return mine" in entries[health.APPLICATION_KEY]
    assert install.installer_settings(generated) == {
        "install/helm.values": {"configs": {"cm": entries}},
        "install/operator.patch": {"spec": {"extraConfig": entries}},
    }


@pytest.mark.parametrize(
    ("key", "settings"),
    [
        ("admissionPolicies", {"admission_policies": False}),
        ("customHealthCheck", {"custom_health_check": "return other"}),
        ("hubServer", {"hub_server": "https://hub.example"}),
    ],
)
def test_environments_cannot_disagree_on_the_installation(key, settings):
    production = environment("production", ["us"], custom_health_check="return mine")
    with pytest.raises(UserError, match=f"argocd.{key} .*production.*staging"):
        files([production, environment("staging", ["us"], **settings)], LAYER_OBJECTS)


def test_project_for_argo_cd_3_2_has_no_names_in_its_whitelist_but_keeps_their_record():
    (old,) = files([environment("staging", ["us"], version="3.2")], LAYER_OBJECTS)[PROJECT]
    (current,) = files([STAGING], LAYER_OBJECTS)[PROJECT]
    assert old["spec"]["clusterResourceWhitelist"] == [{"group": "", "kind": "Namespace"}]
    assert Grants.of_project(old) == Grants.of_project(current)


@pytest.mark.parametrize(("version", "prunes"), [("3.3", False), (None, True)])
def test_removed_add_on_is_pruned_automatically_only_if_argo_cd_asks_for_a_confirmation(version, prunes):
    name, cluster = "novacron-lab-us-velero", Destination.named("lab-us")
    definition = ArgoApplication(
        manifest={"metadata": {"labels": {labels.ENVIRONMENT: "lab", labels.REGION: "us"}}}
    )
    velero = DeployedApplication(
        name=name, instance=HUB, project="", destination=cluster, namespace="velero", definition=definition
    )
    generated = files([environment("lab", ["us"], version=version)], {}, Deployed(add_ons={name: velero}))
    (application,) = generated["applicationsets/add-ons/lab/us.yaml"]
    assert application["spec"]["syncPolicy"]["automated"]["prune"] == prunes
