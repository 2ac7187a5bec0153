"""Rules that require valid, unique names and keys, so that no object or list entry overwrites another."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, Final

from charts_py.contract.accessors import entries, text, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.schema.patterns import DNS_LABEL, DNS_NAME
from charts_py.contract.schema.setting import matches
from charts_py.resources.patch import ATOMIC_LISTS, MERGE_KEYS, SECONDARY_KEYS
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

_MAX_NAME_LENGTH: Final = 253
_DNS_LABEL_KINDS: Final = frozenset([("", "Namespace"), ("", "Service")])
"""Kinds whose names become part of a host name."""
_UNRESTRICTED_NAME_KINDS: Final = frozenset(
    [
        *(
            ("rbac.authorization.k8s.io", kind)
            for kind in ("Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding")
        ),
        ("certificates.k8s.io", "CertificateSigningRequest"),
        ("certificates.k8s.io", "ClusterTrustBundle"),
        ("networking.k8s.io", "IPAddress"),
        ("policy", "PodDisruptionBudget"),
        ("storage.k8s.io", "CSIDriver"),
    ]
)
"""Kinds whose names may contain other characters, such as `:` and uppercase letters."""


@rule("duplicate-object", RuleSeverity.ERROR)
def duplicate_object(view: ClusterView) -> Iterator[Finding]:
    """No two objects of a cluster have the same group, kind, namespace and name."""
    for identity, count in Counter(identity for identity, _ in view.objects).items():
        if count > 1:
            problem = (
                f"{count} objects have the same kind, namespace and name, so they would overwrite each other"
            )
            yield violation(identity, "metadata.name", problem, "rename or remove all but one")


@rule("object-name-invalid", RuleSeverity.ERROR, refused=True, per_object=True)
def object_name_invalid(view: ClusterView) -> Iterator[Finding]:
    """Every object has a name that the API server accepts for its kind."""
    for identity, _ in view.objects:
        kind = (identity.group, identity.kind)
        if kind in _UNRESTRICTED_NAME_KINDS:
            continue
        allowed, pattern = f"{_MAX_NAME_LENGTH} lower-case letters, digits, `-` and `.`", DNS_NAME
        if kind in _DNS_LABEL_KINDS:
            allowed, pattern = "63 lower-case letters, digits and `-`", DNS_LABEL
        if len(identity.name) > _MAX_NAME_LENGTH or not matches(pattern, identity.name):
            problem = "the API server rejects this name"
            fix = f"use up to {allowed}, and start and end with a letter or digit"
            yield violation(identity, "metadata.name", problem, fix)


LENIENT_LIST: Final = re.compile(r".*\.(env|imagePullSecrets|hostAliases|(?<=\]\.)ports)\[\d+\]")
"""The lists of a pod in which only server-side apply refuses a repeated entry."""
_COLLECTIONS: Final = (dict, list)
_MERGE_KEY_GROUPS: Final = frozenset(["", "apps", "autoscaling", "batch", "policy", "argoproj.io"])
"""The Kubernetes API groups that do not end in `.k8s.io`, and Argo's, whose Rollout embeds a pod template."""


@rule("list-entry-repeated", RuleSeverity.ERROR, refused=True, per_object=True)
def list_entry_repeated(view: ClusterView) -> Iterator[Finding]:
    """No list that is merged by key, such as env, volumes or ports, has two entries with the same key."""
    for identity, manifest in view.objects:
        if identity.group in _MERGE_KEY_GROUPS or identity.group.endswith(".k8s.io"):
            for field, key_text in _duplicate_entries(manifest.get("spec"), identity.kind, "spec"):
                refuser = "server-side apply" if LENIENT_LIST.fullmatch(field) else "the API server"
                problem = f"the list already has an entry with {key_text}, and {refuser} rejects duplicates"
                yield violation(identity, field, problem, "remove one of them", rejected=[key_text])


def _duplicate_entries(value: Any, kind: str, path: str) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        return
    for name, entry in value.items():
        if not isinstance(entry, _COLLECTIONS):
            continue
        field = f"{path}.{name}"
        if isinstance(entry, list) and name in MERGE_KEYS and (kind, name) not in ATOMIC_LISTS:
            seen: set[str] = set()
            for index, item in enumerate(entry):
                key_text = _describe_merge_key(item, name)
                if key_text and key_text in seen:
                    yield f"{field}[{index}]", key_text
                seen.add(key_text)
                yield from _duplicate_entries(item, kind, f"{field}[{index}]")
        else:
            yield from _duplicate_entries(entry, kind, field)


def _describe_merge_key(entry: Any, field: str) -> str:
    """Describe the merge key that identifies a list entry, or return an empty string if it has none."""
    keys = [key for key in MERGE_KEYS[field] if isinstance(value_at(entry, key), str | int)]
    if not keys:
        return ""
    second_key, default = SECONDARY_KEYS.get(field, ("", None))
    second_value = entry.get(second_key, default)
    second = f" and {second_key} {second_value}" if isinstance(second_value, str) else ""
    return f"{keys[0]} {entry[keys[0]]}{second}"


@rule("name-repeated", RuleSeverity.ERROR, refused=True, per_object=True)
def name_repeated(view: ClusterView) -> Iterator[Finding]:
    """The containers of a pod, and the ports of a container or Service, have unique names."""
    for pod in view.pods:
        names = [(f"{container.field}.name", container.name) for container in pod.containers]
        yield from _duplicate_names(pod.owner, "container", names)
        for container in pod.containers:
            yield from _duplicate_names(pod.owner, "port", _port_names(container.spec, container.field))
    for identity, manifest in view.of_kinds("Service"):
        names = _port_names(manifest.get("spec"), "spec")
        yield from _duplicate_names(identity, "port", names)
        for field, name in names if len(names) > 1 else ():
            if not name:
                problem = "every port of a Service with several ports needs a name"
                yield violation(identity, field, problem, "name this port")


def _port_names(spec: object, field: str) -> list[tuple[str, str]]:
    return [
        (f"{port_field}.name", text(port, "name")) for port_field, port in entries(spec, "ports[]", field)
    ]


def _duplicate_names(owner: ObjectId, noun: str, names: Sequence[tuple[str, str]]) -> Iterator[Finding]:
    seen: set[str] = set()
    for field, name in names:
        if name and name in seen:
            yield violation(owner, field, f"another {noun} is also named {name}", "use unique names")
        seen.add(name)
