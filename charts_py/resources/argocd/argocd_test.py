from collections.abc import Sequence
from typing import Any

import pytest

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd.argocd import Files, Holds, files, programs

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
            Region(environment=name, name=region, cluster=f"{name}-{region}", version="3.0.0", position=place)
            for place, region in enumerate(regions)
        ),
    )


PRODUCTION = environment("production", ["us", "eu"])
STAGING = environment("staging", ["us"])
HOLDS: Holds = {
    ("production", "us", "core"): [NAMESPACE, DEPLOYMENT, SCHEDULE],
    ("production", "eu", "core"): [NAMESPACE, DEPLOYMENT],
    ("production", "us", "dwcp"): [DAEMONSET],
    ("production", "eu", "dwcp"): [DAEMONSET],
    ("staging", "us", "core"): [NAMESPACE, DEPLOYMENT],
}

PROJECT = "applicationsets/core/AppProject.argoproj.io_argocd_novacron-core.yaml"


def by_kind(found: Files, path: str) -> dict[str, Manifest]:
    return {obj["kind"]: obj for obj in found[path]}


def application_set(found: Files, env: str) -> dict[str, Any]:
    return by_kind(found, f"applicationsets/core/{env}.yaml")["ApplicationSet"]["spec"]


def regions_applications(found: Files, part: str = "core") -> list[Manifest]:
    """What the rollout of production makes."""
    return found[f"rollouts/production/{part}/applications.jsonnet"]


def test_nothing_is_written_where_another_tool_delivers() -> None:
    assert files([environment("lab", ["one"], mode="none")], {("lab", "one", "core"): [DEPLOYMENT]}) == {}


def test_the_hand_applied_files_do_not_change_when_the_fleet_grows() -> None:
    before = files([STAGING], HOLDS)
    after = files([PRODUCTION, STAGING], HOLDS)
    assert before["novacron-core.yaml"] == after["novacron-core.yaml"]


def test_a_region_that_leaves_the_fleet_keeps_running() -> None:
    assert application_set(files([STAGING], HOLDS), "staging")["syncPolicy"] == {
        "preserveResourcesOnDeletion": True
    }
    found = files([PRODUCTION], HOLDS)
    rollout = application_set(found, "production")["template"]
    assert rollout["metadata"]["finalizers"] == ["resources-finalizer.argocd.argoproj.io"]
    assert [made for made in regions_applications(found) if "finalizers" in made["metadata"]] == []


def test_a_region_that_does_not_hold_a_part_is_left_out_of_its_list() -> None:
    holds = {key: value for key, value in HOLDS.items() if key != ("production", "eu", "core")}
    elements = application_set(files([PRODUCTION], holds), "production")["generators"][0]["list"]["elements"]
    assert [element["region"] for element in elements] == ["us"]
    assert not programs(files([environment("production", ["us"])], holds))


def test_each_cluster_delivers_to_itself_where_the_fleet_says_so() -> None:
    own = environment("production", ["us", "eu"], mode="per-cluster")
    found = files([own], HOLDS)
    root = by_kind(found, "production/us/novacron-core.yaml")["Application"]
    assert root["metadata"]["name"] == "novacron-core"
    assert root["spec"]["source"]["path"] == "argocd/production/us/core"
    application = found["production/us/core/novacron-production-us-core.yaml"][0]
    assert application["spec"]["destination"]["server"] == "https://kubernetes.default.svc"
    assert application["spec"]["source"]["path"] == "generated/production/us/core"
    assert not [path for path in found if path.startswith("applicationsets")]


def test_one_hub_cannot_follow_two_repositories() -> None:
    other = environment("staging", ["us"], repo_url="https://git.example/other.git")
    with pytest.raises(UserError, match=r"argocd\.repoURL is .* in production .* in staging"):
        files([PRODUCTION, other], HOLDS)


def test_an_argo_cd_in_another_namespace_gets_everything_there() -> None:
    found = files([environment("production", ["us", "eu"], namespace="gitops")], HOLDS)
    objects = [one for held in found.values() for one in held]
    assert {one["metadata"].get("namespace") for one in objects} == {"gitops", None}
    template = by_kind(found, "applicationsets/core/production.yaml")["ApplicationSet"]["spec"]["template"]
    assert template["spec"]["destination"]["namespace"] == "gitops"


def test_a_project_that_people_keep_takes_the_place_of_ours() -> None:
    found = files([environment("production", ["us", "eu"], project="platform")], HOLDS)
    assert "AppProject" not in {one["kind"] for held in found.values() for one in held}
    root = by_kind(found, "novacron-core.yaml")["Application"]
    template = by_kind(found, "applicationsets/core/production.yaml")["ApplicationSet"]["spec"]["template"]
    projects = {one["spec"]["project"] for one in (root, template, *regions_applications(found))}
    assert projects == {"platform"}


def test_rights_of_people_that_leave_the_tree_are_seen_and_pruned() -> None:
    project = by_kind(files([STAGING], HOLDS), PROJECT)["AppProject"]["spec"]
    binding = {"group": "rbac.authorization.k8s.io", "kind": "ClusterRoleBinding"}
    assert {**binding, "name": "novacron-access-break-glass"} in project["clusterResourceWhitelist"]


def test_what_a_second_fleet_would_apply_over_the_first_ones_is_guarded() -> None:
    found = files([PRODUCTION, STAGING], HOLDS)
    policy = by_kind(found, "install/one-fleet.yaml")["ValidatingAdmissionPolicy"]["spec"]
    (rule,) = policy["matchConstraints"]["resourceRules"]
    applied = {each["metadata"]["name"] for path, held in found.items() if "/" not in path for each in held}
    assert applied <= set(rule["resourceNames"])
