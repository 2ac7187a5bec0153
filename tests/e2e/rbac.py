"""What requests need of a role, in the words of its rules."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from tests.e2e.kubectl import Object

_PATH = re.compile(
    r"/apis?/(?:(?P<group>[^/]+)/)?v\d\w*(?:/namespaces/(?P<namespace>[^/]+))?"
    r"/(?P<resource>[^/]+)(?:/(?P<name>[^/]+))?(?:/(?P<part>[^/]+))?"
)
_VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


@dataclass(frozen=True, kw_only=True, order=True)
class Use:
    verb: str
    group: str
    resource: str
    """With its subresource."""
    namespace: str
    name: str
    """Empty where it is about all objects of a kind, or about one that isn't there yet."""


def use_of(method: str, path: str, query: Mapping[str, str]) -> Use:
    found = _PATH.fullmatch(path)
    assert found, path
    reads = "watch" if query.get("watch") == "true" else "get" if found["name"] else "list"
    selected = query.get("fieldSelector", "").removeprefix("metadata.name=")
    return Use(
        verb=_VERBS.get(method, reads),
        group=found["group"] or "",
        resource=found["resource"] + (f"/{found['part']}" if found["part"] else ""),
        namespace=found["namespace"] or "",
        name=found["name"] or selected,
    )


def audited(entry: Object) -> Use:
    of = entry["objectRef"]
    return Use(
        verb=entry["verb"],
        group=of.get("apiGroup", ""),
        resource="/".join(filter(None, (of["resource"], of.get("subresource")))),
        namespace=of.get("namespace", ""),
        name="" if entry["verb"] == "create" else of.get("name", ""),
    )


def allows(role: Object, rule: Object, use: Use) -> bool:
    return (
        role["metadata"].get("namespace", "") in ("", use.namespace)
        and use.group in rule["apiGroups"]
        and use.resource in rule["resources"]
        and use.verb in rule["verbs"]
        and use.name in rule.get("resourceNames", [use.name])
    )


def refused(roles: Collection[Object], uses: Iterable[Use]) -> list[Use]:
    return [
        use for use in uses if not any(allows(role, rule, use) for role in roles for rule in role["rules"])
    ]


def unused(roles: Iterable[Object], uses: Collection[Use]) -> Iterator[str]:
    """Every verb that a rule grants on an object or a kind, and that no request needed."""
    for role in roles:
        for rule in role["rules"]:
            for resource in rule["resources"]:
                for verb in rule["verbs"]:
                    for name in rule.get("resourceNames", [""]):
                        part = {**rule, "resources": [resource], "verbs": [verb]}
                        part = {**part, "resourceNames": [name]} if name else part
                        if not any(allows(role, part, use) for use in uses):
                            where = role["metadata"].get("namespace", "the cluster")
                            yield f"{verb} {resource} {name} in {where}"
