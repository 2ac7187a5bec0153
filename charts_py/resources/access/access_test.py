from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract.argocd.objects import sync_wave
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Access, Secrets
from charts_py.resources.access import access
from tests.lab import lab

REGION = lab(
    access=Access(viewers=("staff", "auditors"), operators=("platform",), break_glass=("emergency",))
)


def bound_groups(region: Region) -> dict[tuple[str, str], set[str]]:
    """Return the bound groups by role and namespace."""
    return {
        (each["roleRef"]["name"], each["metadata"].get("namespace", "")): {
            subject["name"] for subject in each["subjects"]
        }
        for each in access.manifests(region)
        if each["kind"] in ("RoleBinding", "ClusterRoleBinding")
    }


def permissions(rules: tuple[dict[str, Any], ...]) -> set[tuple[str, str]]:
    return {(resource, verb) for rule in rules for resource in rule["resources"] for verb in rule["verbs"]}


def test_viewer_and_operator_roles_are_bound_only_in_novacron_namespaces() -> None:
    bindings = bound_groups(REGION)
    assert bindings["novacron-access-viewer", "novacron"] == {"staff", "auditors"}
    assert bindings["novacron-access-operator", "novacron-system"] == {"platform"}
    cluster_wide = {role for role, namespace in bindings if not namespace}
    assert cluster_wide == {"novacron-access-cluster", "cluster-admin"}
    assert bindings["cluster-admin", ""] == {"emergency"}


def test_viewers_and_operators_cannot_read_secrets_or_change_workloads() -> None:
    for rules in (access.VIEWER_RULES, access.OPERATOR_RULES, access.CLUSTER_RULES):
        granted = permissions(rules)
        assert not {resource for resource, _ in granted if "secrets" in resource or "role" in resource}
        assert not {
            (resource, verb)
            for resource, verb in granted
            if resource in ("deployments", "statefulsets", "daemonsets", "jobs", "pods", "restores")
            and verb in ("create", "update", "patch")
        }


def test_viewers_cannot_read_backup_download_urls() -> None:
    (velero_rule,) = (rule for rule in access.VIEWER_RULES if rule["apiGroups"] == ["velero.io"])
    assert not {"*", "downloadrequests"} & set(velero_rule["resources"])


def on_call_region() -> Region:
    return replace(REGION, api=replace(REGION.api, strategy="canary"), secrets=Secrets(store="vault"))


def test_region_without_rollout_or_secret_store_gains_no_on_call_permissions() -> None:
    generated = {each["metadata"]["name"] for each in access.manifests(REGION)}
    assert generated.isdisjoint({"novacron-access-rollout", "novacron-access-refresh"})


def test_on_call_roles_are_bound_only_to_operators() -> None:
    bindings = bound_groups(on_call_region())
    assert bindings == bound_groups(REGION) | {
        ("novacron-access-rollout", "novacron"): {"platform"},
        ("novacron-access-refresh", "novacron"): {"platform"},
    }


def test_operators_cannot_control_the_rollout_of_another_team() -> None:
    roles = {each["metadata"]["name"]: each for each in access.manifests(on_call_region()) if "rules" in each}
    for rule in roles["novacron-access-rollout"]["rules"]:
        assert rule["resourceNames"] == ["novacron-api"]


@pytest.mark.parametrize("name", ["novacron-access-rollout", "novacron-access-refresh"])
def test_on_call_binding_syncs_after_its_admission_policy(name: str) -> None:
    objects = access.manifests(on_call_region())
    waves = {each["kind"]: sync_wave(each) for each in objects if each["metadata"]["name"] == name}
    assert waves["RoleBinding"] > waves["ValidatingAdmissionPolicy"]
    assert waves["RoleBinding"] > waves["ValidatingAdmissionPolicyBinding"]
