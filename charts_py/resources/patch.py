"""Apply strategic merge patches as `kubectl patch` does, merging list entries by key.

A plain strategic merge does not know which fields are mutually exclusive, so the API server can reject its
result. Here, a field that the patch sets replaces the fields that conflict with it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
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
    for key in _conflicting_keys(value, change, field, kind):
        if key not in change:
            result.pop(key, None)
    for key, entry in change.items():
        if entry is None:
            result.pop(key, None)
        elif key not in (DIRECTIVE, _RETAIN_KEYS):
            result[key] = _patched(result.get(key), entry, key, kind)
    return result


def _conflicting_keys(
    value: Mapping[str, Any], change: Mapping[str, Any], field: str, kind: object
) -> Collection[str]:
    """Return the keys of the mapping at `field` that cannot remain next to those that the patch sets."""
    if _RETAIN_KEYS in change:
        return [key for key in value if key not in change[_RETAIN_KEYS]]
    if field in _SINGLE_SOURCE_LISTS:
        return value.keys() - {"name"} if _set_keys(change) - {"name"} else ()
    if field in _TYPED_UNIONS:
        return value.keys() if change.get("type") not in (None, value.get("type")) else ()
    is_budget = kind == "PodDisruptionBudget" and field == "spec"
    alternatives = EXCLUSIVE_PDB_FIELDS if is_budget else EXCLUSIVE_POD_FIELDS.get(field)
    return alternatives if alternatives and _set_keys(change) & alternatives else ()


def _set_keys(change: Mapping[str, Any]) -> set[str]:
    return {key for key, entry in change.items() if entry is not None}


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
