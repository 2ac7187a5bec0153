"""The constraints of roles and their bindings."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.validation.fields.formats import NAME, PATH_SEGMENT, one_of, or_empty
from charts_py.validation.fields.table import (
    Fields,
    Invalid,
    Refusal,
    Section,
    not_empty,
    only_if,
    required,
    required_if,
)

GROUP: Final = "rbac.authorization.k8s.io"

_names_resources: Final = required("apiGroups", "resources")


def _names_resources_or_urls(rule: Section) -> Iterator[Invalid]:
    if not rule.get("nonResourceURLs"):
        yield from _names_resources(rule)
    elif rule.get("apiGroups") or rule.get("resources") or rule.get("resourceNames"):
        yield Invalid("nonResourceURLs", "a rule cannot have both resources and URLs", "split the rule")


def _account_name_is_valid(subject: Section) -> Iterator[Invalid]:
    if subject.get("kind") == "ServiceAccount" and (refusal := or_empty(NAME)(subject.get("name"))):
        yield Invalid("name", *refusal)


_RULE: Final = Fields(not_empty("verbs"), _names_resources_or_urls)
CLUSTER_ROLE: Final = Fields(rules=_RULE)
ROLE: Final = Fields(
    rules=_RULE.extended(
        nonResourceURLs=or_empty(lambda _: Refusal("a Role cannot grant URLs", "use a ClusterRole"))
    )
)

_API_GROUP: Final = or_empty(one_of(GROUP))
_SUBJECT: Final = Fields(
    not_empty("name"),
    only_if("kind", ("User", "Group"), "apiGroup"),
    _account_name_is_valid,
    apiGroup=_API_GROUP,
)
_ROLE_REF: Final = Fields(apiGroup=_API_GROUP, kind=one_of("Role", "ClusterRole"), name=PATH_SEGMENT)
ROLE_BINDING: Final = Fields(roleRef=_ROLE_REF, subjects=_SUBJECT)
CLUSTER_ROLE_BINDING: Final = Fields(
    roleRef=_ROLE_REF.extended(kind=one_of("ClusterRole")),
    subjects=_SUBJECT.extended(required_if("kind", ("ServiceAccount",), "namespace")),
)
