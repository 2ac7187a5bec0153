from typing import Any

from charts_py.resources.access import audit_policy


def audit_level(
    group: str, resource: str, verb: str, *, user: str = "ann", groups: tuple[str, ...] = ()
) -> str:
    """Return the level of the first rule that matches a request in `novacron`, as the API server does."""

    def matches(rule: dict[str, Any]) -> bool:
        listed = [
            not each.get("resources") or resource in each["resources"]
            for each in rule.get("resources", ())
            if each["group"] == group
        ]
        return (
            "nonResourceURLs" not in rule
            and (not rule.get("users") or user in rule["users"])
            and (not rule.get("userGroups") or bool(set(groups) & set(rule["userGroups"])))
            and (not rule.get("verbs") or verb in rule["verbs"])
            and (not rule.get("namespaces") or "novacron" in rule["namespaces"])
            and (not rule.get("resources") or any(listed))
        )

    return next(rule["level"] for rule in audit_policy.policy()["rules"] if matches(rule))


def test_secret_bodies_are_never_logged() -> None:
    for groups in ((), ("system:serviceaccounts",), ("system:nodes",), ("system:masters",)):
        for verb in ("create", "patch", "delete"):
            assert audit_level("", "secrets", verb, groups=groups) == "Metadata"


def test_user_writes_are_logged_with_bodies_and_reads_with_metadata() -> None:
    assert audit_level("apps", "deployments", "patch") == "Request"
    assert audit_level("rbac.authorization.k8s.io", "roles", "create") == "RequestResponse"
    assert audit_level("", "pods", "get") == "Metadata"
    assert audit_level("", "pods/exec", "create") == "Metadata"


def test_requests_from_system_masters_are_logged() -> None:
    assert audit_level("", "secrets", "get", groups=("system:masters",)) == "Metadata"
    assert audit_level("", "pods", "delete", groups=("system:masters",)) == "Request"


def test_routine_controller_requests_are_not_logged() -> None:
    assert audit_level("coordination.k8s.io", "leases", "update", groups=("system:nodes",)) == "None"
    assert audit_level("", "pods", "list", groups=("system:serviceaccounts",)) == "None"
    assert audit_level("apps", "deployments", "list", user="system:kube-scheduler") == "None"
