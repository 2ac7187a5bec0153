"""Compare Kubernetes API requests with RBAC rules, to find missing and unused permissions."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from tests.harness.kubectl import Object

_PATH = re.compile(
    r"/apis?/(?:(?P<group>[^/]+)/)?v\d\w*(?:/namespaces/(?P<namespace>[^/]+))?"
    r"/(?P<resource>[^/]+)(?:/(?P<name>[^/]+))?(?:/(?P<part>[^/]+))?"
)
_VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


@dataclass(frozen=True, kw_only=True, order=True)
class ResourceAccess:
    """One API request, described in the terms of an RBAC rule."""

    verb: str
    group: str
    resource: str
    """Includes the subresource, if any."""
    namespace: str
    name: str
    """Empty for a request on a whole collection or for an object that does not exist yet."""


def access_of_request(method: str, path: str, query: Mapping[str, str]) -> ResourceAccess:
    match = _PATH.fullmatch(path)
    assert match, path
    read_verb = "watch" if query.get("watch") == "true" else "get" if match["name"] else "list"
    selected = query.get("fieldSelector", "").removeprefix("metadata.name=")
    return ResourceAccess(
        verb=_VERBS.get(method, read_verb),
        group=match["group"] or "",
        resource=match["resource"] + (f"/{match['part']}" if match["part"] else ""),
        namespace=match["namespace"] or "",
        name=match["name"] or selected,
    )


def access_of_audit_entry(entry: Object) -> ResourceAccess:
    object_ref = entry["objectRef"]
    return ResourceAccess(
        verb=entry["verb"],
        group=object_ref.get("apiGroup", ""),
        resource="/".join(filter(None, (object_ref["resource"], object_ref.get("subresource")))),
        namespace=object_ref.get("namespace", ""),
        name=""
        if entry["verb"] == "create" and "subresource" not in object_ref
        else object_ref.get("name", ""),
    )


def allows(role: Object, rule: Object, access: ResourceAccess) -> bool:
    return (
        role["metadata"].get("namespace", "") in ("", access.namespace)
        and access.group in rule["apiGroups"]
        and access.resource in rule["resources"]
        and access.verb in rule["verbs"]
        and access.name in rule.get("resourceNames", [access.name])
    )


def denied_accesses(roles: Collection[Object], accesses: Iterable[ResourceAccess]) -> list[ResourceAccess]:
    return [
        access
        for access in accesses
        if not any(allows(role, rule, access) for role in roles for rule in role["rules"])
    ]


def unused_permissions(roles: Iterable[Object], accesses: Collection[ResourceAccess]) -> Iterator[str]:
    """Yield a description of each permission that the roles grant but that no request needed."""
    for role in roles:
        for rule in role["rules"]:
            for resource in rule["resources"]:
                for verb in rule["verbs"]:
                    for name in rule.get("resourceNames", [""]):
                        single_rule = {**rule, "resources": [resource], "verbs": [verb]}
                        single_rule = {**single_rule, "resourceNames": [name]} if name else single_rule
                        if not any(allows(role, single_rule, access) for access in accesses):
                            scope = role["metadata"].get("namespace", "the cluster")
                            yield f"{verb} {resource} {name} in {scope}"
