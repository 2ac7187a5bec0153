"""Apply strategic merge patches as `kubectl patch` does, merging list entries by key.

A plain strategic merge does not know which fields are mutually exclusive, so the API server can reject its
result. Here, a field that the patch sets replaces the fields that conflict with it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract.schema.exclusive_fields import EXCLUSIVE_PDB_FIELDS, EXCLUSIVE_POD_FIELDS

MERGE_KEYS: Final[Mapping[str, tuple[str, ...]]] = {
    "containers": ("name",),
    "drivers": ("name",),
    "env": ("name",),
    "ephemeralContainers": ("name",),
    "evictionResponders": ("name",),
    "hostAliases": ("ip",),
    "imagePullSecrets": ("name",),
    "initContainers": ("name",),
    "matchConditions": ("name",),
    "ownerReferences": ("uid",),
    "ports": ("containerPort", "port"),
    "resourceClaims": ("name",),
    "schedulingGates": ("name",),
    "secrets": ("name",),
    "topologySpreadConstraints": ("topologyKey",),
    "variables": ("name",),
    "volumeDevices": ("devicePath",),
    "volumeMounts": ("mountPath",),
    "volumes": ("name",),
    "webhooks": ("name",),
}
"""The key that identifies the entries of each list, from `x-kubernetes-patch-merge-key` in the Kubernetes
OpenAPI schema. If several keys are listed, the one that the entries have applies.
"""

SECONDARY_KEYS: Final[Mapping[str, tuple[str, str | None]]] = {
    "ports": ("protocol", "TCP"),
    "topologySpreadConstraints": ("whenUnsatisfiable", None),
}
"""The second key that identifies the entries of a list (`x-kubernetes-list-map-keys`), and its default."""

ATOMIC_LISTS: Final = frozenset(
    [
        ("EndpointSlice", "ports"),
        ("MutatingAdmissionPolicy", "variables"),
        ("ServiceAccount", "imagePullSecrets"),
    ]
)
"""The (kind, field) pairs whose list is replaced, although other kinds merge a list of that name."""

_SINGLE_SOURCE_LISTS: Final = frozenset(["resourceClaims", "volumes"])
"""Lists whose entries have a name and one other field (`retainKeys` in `x-kubernetes-patch-strategy`)."""

_TYPED_UNIONS: Final = frozenset(["appArmorProfile", "seccompProfile", "strategy", "updateStrategy"])
"""Mappings whose `type` determines which other fields they may have."""

_FIELDS_WITH_CONFLICTS: Final = frozenset([*_SINGLE_SOURCE_LISTS, *_TYPED_UNIONS, *EXCLUSIVE_POD_FIELDS])

DIRECTIVE: Final = "$patch"
_RETAIN_KEYS: Final = "$retainKeys"


def patched(value: Any, change: Any) -> Any:
    """Return `value` with the patch `change` applied.

    In a mapping, null removes a key. `$patch: delete` removes a list entry. `$patch: replace` replaces the
    mapping that contains it, or the whole list if it is a list entry.
    """
    return _patched(value, change, "", value.get("kind") if isinstance(value, Mapping) else None)


def _patched(value: Any, change: Any, field: str, kind: object) -> Any:
    if isinstance(change, str):  # This is the most frequent case, and the test for a Mapping is slow.
        return change
    if isinstance(change, Mapping):
        return _merge_mapping(value if isinstance(value, Mapping) else {}, change, field, kind)
    if isinstance(change, list) and isinstance(value, list) and (kind, field) not in ATOMIC_LISTS:
        for key in MERGE_KEYS.get(field, ()):
            entries = [entry for entry in change if entry != {DIRECTIVE: "replace"}]
            if all(isinstance(entry, Mapping) and key in entry for entry in (*value, *entries)):
                return _merge_list([] if len(entries) < len(change) else value, entries, key, field, kind)
    return change


def _merge_mapping(
    value: Mapping[str, Any], change: Mapping[str, Any], field: str, kind: object
) -> dict[str, Any]:
    directive = change.get(DIRECTIVE)
    if directive == "delete":
        return {}
    if directive == "replace":
        value = {}
    result = dict(value)
    if _RETAIN_KEYS in change or field in _FIELDS_WITH_CONFLICTS or kind == "PodDisruptionBudget":
        result = {key: value[key] for key in value if not _conflicts(key, value, change, field, kind)}
    for key, entry in change.items():
        if entry is None:
            result.pop(key, None)
        elif key not in (DIRECTIVE, _RETAIN_KEYS):
            result[key] = _patched(result.get(key), entry, key, kind)
    return result


def _conflicts(
    key: str, value: Mapping[str, Any], change: Mapping[str, Any], field: str, kind: object
) -> bool:
    """Return whether `key` must leave the mapping at `field` because the patch conflicts with it."""
    if key in change:
        return False
    if _RETAIN_KEYS in change:
        return key not in change[_RETAIN_KEYS]
    set_keys = {name for name, entry in change.items() if entry is not None}
    if field in _SINGLE_SOURCE_LISTS:
        return key != "name" and bool(set_keys - {"name"})
    if field in _TYPED_UNIONS:
        return "type" in set_keys and change["type"] != value.get("type")
    alternatives = EXCLUSIVE_POD_FIELDS.get(field, frozenset())
    if (kind, field) == ("PodDisruptionBudget", "spec"):
        alternatives = EXCLUSIVE_PDB_FIELDS
    return key in alternatives and bool(set_keys & alternatives)


def _merge_list(entries: list[Any], changes: list[Any], key: str, field: str, kind: object) -> list[Any]:
    result = list(entries)
    for change in changes:
        index = _find_entry(result, change, key, field)
        if change.get(DIRECTIVE) == "delete":
            if index is not None:
                del result[index]
        elif index is None:
            result.append(_patched({}, change, field, kind))
        else:
            result[index] = _patched(result[index], change, field, kind)
    return result


def _find_entry(entries: list[Any], change: Mapping[str, Any], key: str, field: str) -> int | None:
    """Return the index of the entry that `change` refers to, or None.

    A port with a different protocol is a different entry. A spread constraint with a different
    `whenUnsatisfiable` is the same entry.
    """
    matches = [index for index, entry in enumerate(entries) if entry[key] == change[key]]
    if field in SECONDARY_KEYS:
        secondary, default = SECONDARY_KEYS[field]
        value = change.get(secondary, default)
        exact = [index for index in matches if entries[index].get(secondary, default) == value]
        matches = exact if exact or (field == "ports" and secondary in change) else matches
    return matches[0] if matches else None
