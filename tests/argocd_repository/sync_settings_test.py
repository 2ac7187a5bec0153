"""The sync settings of an Application have the same effects in any repository as in a fleet."""

import pytest

from tests.argocd_repository.manifests import PATCHED, SHOP, application, deployment

AUTOMATED = {"automated": {"prune": True}}
RESPECTING = {**AUTOMATED, "syncOptions": ["RespectIgnoreDifferences=true"]}
REPLICAS = {"jsonPointers": ["/spec/replicas"]}


def only_verdict(repository, policy, rule, old, new):
    shop = application(policy=policy)
    shop["spec"]["ignoreDifferences"] = [{"group": "apps", "kind": "Deployment", **rule}] if rule else []
    before = {**SHOP, "apps/shop.yaml": shop, "out/shop/web.yaml": old}
    (verdict,) = repository.diff(before, {"out/shop/web.yaml": new})["verdicts"]
    return verdict


@pytest.mark.parametrize(
    ("policy", "rule", "effect", "detail"),
    [
        (RESPECTING, REPLICAS, "not applied", "has RespectIgnoreDifferences"),
        (RESPECTING, {"jqPathExpressions": [".spec.replicas"]}, "not applied", "RespectIgnoreDifferences"),
        (RESPECTING, {"managedFieldsManagers": ["autoscaler"]}, PATCHED, "may skip this change"),
        (RESPECTING, {"jsonPointers": ["/spec/replica"]}, PATCHED, ""),
        (RESPECTING, {**REPLICAS, "name": "blog"}, PATCHED, ""),
        (AUTOMATED, REPLICAS, PATCHED, "only a sync for another change applies them"),
        ({}, None, PATCHED, "waits for argocd app sync"),
    ],
)
def test_application_holds_a_change_back(repository, policy, rule, effect, detail):
    verdict = only_verdict(repository, policy, rule, deployment(2), deployment(3))
    assert (verdict["effect"], bool(verdict["detail"])) == (effect, bool(detail))
    assert verdict["detail"].endswith(detail)


def test_ignored_field_of_a_hook_is_applied(repository):
    old, new = deployment(2), deployment(3)
    for hook in (old, new):
        hook["metadata"]["annotations"] = {"argocd.argoproj.io/hook": "Sync"}
    assert only_verdict(repository, RESPECTING, REPLICAS, old, new)["effect"] == "recreated"
