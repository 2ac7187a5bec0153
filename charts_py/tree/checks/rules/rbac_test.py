import pytest

from charts_py.tree.checks.rules.rbac import granted_privileges

RULE = "command-gives-more-rights"
API = "Deployment.apps novacron/novacron-api"
POD = "spec.template.spec"
ROLE = """
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{name: {name}, namespace: novacron}}
rules: [{{apiGroups: [{group}], resources: [{resources}], verbs: [{verbs}]}}]
"""
BINDING = """
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: {name}, namespace: novacron}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: {name}}}
subjects: [{{kind: Group, name: staff}}]
"""


def grant_pod_exec(tree):
    """Allow a group of users to run commands in the namespace's pods."""
    tree.add(ROLE.format(name="enter", group='""', resources="pods/exec", verbs="create"))
    tree.add(BINDING.format(name="enter"))


def grant_to_api(tree, group, resource, verb):
    """Grant a permission to the API's ServiceAccount."""
    tree.put(API, f"{POD}.automountServiceAccountToken", True)
    permission = {"apiGroups": [group], "resources": [resource], "verbs": [verb]}
    tree.put("Role.rbac.authorization.k8s.io novacron/reader", "rules", [permission])


@pytest.mark.parametrize(
    ("group", "resource", "verb"),
    [
        ("", "secrets", "list"),
        ("", "pods", "create"),
        ("apps", "deployments", "patch"),
        ("", "serviceaccounts/token", "create"),
        ("", "pods/ephemeralcontainers", "patch"),
        ("", "*/ephemeralcontainers", "patch"),
        ("", "nodes/proxy", "get"),
        ("rbac.authorization.k8s.io", "clusterroles", "bind"),
        ("velero.io", "restores", "create"),
        ("*", "*", "*"),
    ],
)
def test_pod_exec_with_privileged_service_account_is_reported_as_escalation(baseline, group, resource, verb):
    grant_to_api(baseline, group, resource, verb)
    assert baseline.locations(RULE) == []
    grant_pod_exec(baseline)
    assert baseline.locations(RULE) == [(API, f"{POD}.serviceAccountName")]
    assert "staff" in baseline.message(RULE)
    baseline.put(API, f"{POD}.automountServiceAccountToken", False)
    assert baseline.locations(RULE) == []


def test_pod_exec_with_unprivileged_service_account_is_accepted(baseline):
    grant_pod_exec(baseline)
    grant_to_api(baseline, "coordination.k8s.io", "leases", "create")
    assert baseline.locations(RULE) == []


def test_pod_exec_is_no_escalation_if_users_already_have_the_permission(baseline):
    grant_pod_exec(baseline)
    grant_to_api(baseline, "", "secrets", "get")
    permission = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}
    baseline.put("Role.rbac.authorization.k8s.io novacron/enter", "rules[1]", permission)
    assert baseline.locations(RULE) == []


def test_read_access_to_workloads_is_not_a_privilege():
    assert (
        granted_privileges(
            [{"apiGroups": ["", "apps"], "resources": ["pods", "deployments"], "verbs": ["get"]}]
        )
        == []
    )
