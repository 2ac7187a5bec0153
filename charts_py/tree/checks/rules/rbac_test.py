import pytest

from charts_py.tree.checks.rules.rbac import powers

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


def enter(tree):
    """Let people run commands in pods of the namespace."""
    tree.add(ROLE.format(name="enter", group='""', resources="pods/exec", verbs="create"))
    tree.add(BINDING.format(name="enter"))


def allow(tree, group, resource, verb):
    """Give the account of the API a right."""
    tree.put(API, f"{POD}.automountServiceAccountToken", True)
    right = {"apiGroups": [group], "resources": [resource], "verbs": [verb]}
    tree.put("Role.rbac.authorization.k8s.io novacron/reader", "rules", [right])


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
def test_people_who_may_enter_a_pod_must_not_get_more_rights_by_its_account(tree, group, resource, verb):
    allow(tree, group, resource, verb)
    assert tree.found(RULE) == []
    enter(tree)
    assert tree.found(RULE) == [(API, f"{POD}.serviceAccountName")]
    assert "staff" in tree.message(RULE)
    tree.put(API, f"{POD}.automountServiceAccountToken", False)
    assert tree.found(RULE) == []


def test_an_account_without_such_rights_may_have_visitors(tree):
    enter(tree)
    allow(tree, "coordination.k8s.io", "leases", "create")
    assert tree.found(RULE) == []


def test_who_has_the_right_already_gets_nothing_by_it(tree):
    enter(tree)
    allow(tree, "", "secrets", "get")
    right = {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}
    tree.put("Role.rbac.authorization.k8s.io novacron/enter", "rules[1]", right)
    assert tree.found(RULE) == []


def test_a_look_leads_nowhere():
    assert powers([{"apiGroups": ["", "apps"], "resources": ["pods", "deployments"], "verbs": ["get"]}]) == []
