"""Build RBAC rules, subjects, roles and bindings."""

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
    """Return a policy rule. Without `resource_names`, it applies to objects of any name.

    RBAC cannot restrict `create` by name, because the name is not known when the request is authorized.
    """
    result = {"apiGroups": [group], "resources": list(resources), "verbs": list(verbs)}
    return {**result, "resourceNames": list(resource_names)} if resource_names else result


def account(name: str, namespace: str = names.NAMESPACE) -> dict[str, str]:
    return {"kind": "ServiceAccount", "name": name, "namespace": namespace}


def group(name: str) -> dict[str, str]:
    return {"apiGroup": _GROUP, "kind": "Group", "name": name}


def role(name: str, rules: Sequence[Rule], *, namespace: str | None = None, **metadata: Any) -> Manifest:
    """Return a Role, or a ClusterRole if `namespace` is None. `metadata` is passed to `manifest`."""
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
    """Return a RoleBinding, or a ClusterRoleBinding if `namespace` is None.

    `role_ref` is the kind and name of the role. It defaults to the role with the same name and namespace.
    """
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


def service_account(name: str, namespace: str, **metadata: Any) -> Manifest:
    """Return a ServiceAccount whose token is mounted only in the pods that request it."""
    metadata |= {"namespace": namespace, "automountServiceAccountToken": False}
    return manifest("v1", "ServiceAccount", name, **metadata)


def service_account_with_roles(
    name: str,
    rules_by_namespace: Mapping[str | None, Sequence[Rule]],
    *,
    component: str,
    account_namespace: str = names.NAMESPACE,
) -> list[Manifest]:
    """Return the ServiceAccount `name`, with a role and binding for each entry of `rules_by_namespace`.

    The key None grants cluster-wide permissions.
    """
    metadata: dict[str, Any] = {"app": name, "component": component}
    subject = account(name, account_namespace)
    objects = [service_account(name, account_namespace, **metadata)]
    for namespace, rules in rules_by_namespace.items():
        objects += role_and_binding(name, rules, subject, namespace=namespace, **metadata)
    return objects
