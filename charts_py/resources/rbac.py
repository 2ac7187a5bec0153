"""Rules of roles, and roles with those who have them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.resources.objects import manifest

READ: Final = ("get", "list", "watch")

_GROUP: Final = "rbac.authorization.k8s.io"

Rule = dict[str, Any]


def rule(group: str, resources: Sequence[str], verbs: Sequence[str], *resource_names: str) -> Rule:
    """`only`: the names of the objects that it is for; all without any. RBAC can't restrict `create` to a
    name, since the name is not yet known."""
    result = {"apiGroups": [group], "resources": list(resources), "verbs": list(verbs)}
    return {**result, "resourceNames": list(resource_names)} if resource_names else result


def account(name: str, namespace: str = names.NAMESPACE) -> dict[str, str]:
    """A ServiceAccount, as a subject."""
    return {"kind": "ServiceAccount", "name": name, "namespace": namespace}


def group(name: str) -> dict[str, str]:
    """People, as a subject."""
    return {"apiGroup": _GROUP, "kind": "Group", "name": name}


def role(name: str, rules: Sequence[Rule], *, namespace: str | None = None, **metadata: Any) -> Manifest:
    """A Role, or a ClusterRole without a namespace. head: as of `manifest`."""
    kind = "Role" if namespace else "ClusterRole"
    return manifest(f"{_GROUP}/v1", kind, name, namespace=namespace, rules=list(rules), **metadata)


def binding(
    name: str,
    subjects: Sequence[dict[str, str]],
    *,
    namespace: str | None = None,
    role_ref: tuple[str, str] | None = None,
    **metadata: Any,
) -> Manifest:
    """Gives a role to `subjects`, in one namespace or everywhere. to: its kind and name, where it isn't the
    `role` of the same name and namespace."""
    kind, role_name = role_ref or ("Role" if namespace else "ClusterRole", name)
    return manifest(
        f"{_GROUP}/v1",
        "RoleBinding" if namespace else "ClusterRoleBinding",
        name,
        namespace=namespace,
        roleRef={"apiGroup": _GROUP, "kind": kind, "name": role_name},
        subjects=list(subjects),
        **metadata,
    )


def role_and_binding(
    name: str, rules: Sequence[Rule], *subjects: dict[str, str], namespace: str | None = None, **metadata: Any
) -> list[Manifest]:
    return [
        role(name, rules, namespace=namespace, **metadata),
        binding(name, subjects, namespace=namespace, **metadata),
    ]


def service_account_with_roles(
    name: str,
    rules_by_namespace: Mapping[str | None, Sequence[Rule]],
    *,
    component: str,
    account_namespace: str = names.NAMESPACE,
) -> list[Manifest]:
    """The ServiceAccount that the pods of `name` have in the namespace `home`, and what it may do in each
    namespace; with None in the whole cluster. Its token is only in pods that ask for it."""
    metadata: dict[str, Any] = {"app": name, "component": component}
    service_account = manifest(
        "v1",
        "ServiceAccount",
        name,
        namespace=account_namespace,
        automountServiceAccountToken=False,
        **metadata,
    )
    pairs = (
        role_and_binding(name, rules, account(name, account_namespace), namespace=namespace, **metadata)
        for namespace, rules in rules_by_namespace.items()
    )
    return [service_account, *(each for pair in pairs for each in pair)]
