"""An object that stays in the cluster has the risks of staying, and none of a deletion."""

import pytest

from charts_py.generated_files.destinations import Destinations, Revision
from tests.fakes.reviewed_change import REGION, manifest, ratings

BINDING = "ClusterRoleBinding.rbac.authorization.k8s.io"
REGION_REMOVED = Destinations(after=Revision(empty_layers=frozenset({f"generated/{REGION}/app"})))


def grant(role):
    return f"{{roleRef: {{name: {role}}}, subjects: [{{kind: User, name: contractor}}]}}"


@pytest.mark.parametrize(
    ("kind", "body", "expected"),
    [
        (BINDING, grant("cluster-admin"), {"danger access-left"}),
        ("Service", "spec: {type: LoadBalancer}", {"warning access-left"}),
        ("Ingress.networking.k8s.io", "spec: {rules: [{host: a}]}", {"warning access-left"}),
        ("NetworkPolicy.networking.k8s.io", "spec: {ingress: [{}]}", {"warning access-left"}),
        ("NetworkPolicy.networking.k8s.io", "spec: {podSelector: {}}", set()),
        ("Deployment.apps", "", {"warning left-running"}),
        ("CronJob.batch", "", {"warning left-running"}),
        ("Cluster.postgresql.cnpg.io", "", {"warning left-running"}),
        ("Namespace", "", set()),
        ("PersistentVolumeClaim", "", set()),
        ("Service", "", set()),
    ],
)
def test_object_that_stays_is_a_risk_if_it_grants_access_or_keeps_running(kind, body, expected):
    kept = manifest(kind, "web", body, annotations={"argocd.argoproj.io/sync-options": "Prune=false"})
    assert ratings([kept], []) == expected
    assert ratings([manifest(kind, "web", body)], [], destinations=REGION_REMOVED) == expected


def test_ordinary_binding_is_a_danger_only_if_it_was_meant_to_be_revoked():
    kept = manifest(
        BINDING, "a", grant("view"), annotations={"argocd.argoproj.io/sync-options": "Prune=false"}
    )
    assert ratings([kept], []) == {"danger access-left"}
    assert ratings([kept], [], destinations=REGION_REMOVED) == {"warning access-left"}


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ("{login: true}", {"warning access-left"}),
        ("{login: true, databaseRoleReclaimPolicy: retain}", {"warning access-left"}),
        ("{login: true, databaseRoleReclaimPolicy: delete}", set()),
        ("{login: false}", set()),
    ],
)
def test_pruned_database_role_is_a_risk_if_it_can_still_log_in(spec, expected):
    assert ratings([manifest("DatabaseRole.postgresql.cnpg.io", "shop", f"spec: {spec}")], []) == expected


def test_hook_is_a_risk_unless_it_was_deleted_after_it_ran():
    hook = {"helm.sh/hook": "pre-install"}
    assert ratings([manifest(BINDING, "a", grant("view"), annotations=hook)], []) == {"danger access-left"}
    hook["helm.sh/hook-delete-policy"] = "before-hook-creation,hook-succeeded"
    assert not ratings([manifest(BINDING, "a", grant("view"), annotations=hook)], [])
