"""Merge fleet defaults into a user's manifest without overriding any value that the manifest sets."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text

_CONTAINERS: Final = ("containers", "initContainers")
_NAMED_LISTS: Final = ("env", "imagePullSecrets")
_SOURCES: Final = {"configMapRef": "ConfigMap", "secretRef": "Secret"}

Neighbors = Mapping[tuple[str, str], Mapping[str, Any]]
"""The user's objects in the same namespace, by kind and name. A container can load them with `envFrom`."""


def neighbors_by_namespace(manifests: Iterable[Mapping[str, Any]]) -> dict[str | None, Neighbors]:
    namespaces: dict[str | None, dict[tuple[str, str], Mapping[str, Any]]] = {}
    for manifest in manifests:
        metadata = manifest["metadata"]
        namespaces.setdefault(metadata.get("namespace"), {})[manifest["kind"], metadata["name"]] = manifest
    return dict(namespaces)


def gaps(defaults: Mapping[str, Any], existing: Mapping[str, Any], neighbors: Neighbors) -> dict[str, Any]:
    """Return the subset of the patch `defaults` that changes no value in `existing`."""
    result: dict[str, Any] = {}
    for key, default in defaults.items():
        value = existing.get(key)
        if key == "env" and isinstance(default, list):
            # Kubernetes gives `env` precedence over `envFrom`.
            loaded = set(_loaded_variables(existing, neighbors))
            default = [variable for variable in default if variable["name"] not in loaded]
        if value is None:
            result[key] = default
        elif isinstance(default, Mapping) and isinstance(value, Mapping):
            result[key] = gaps(default, value, neighbors)
        elif isinstance(default, list) and _is_list_of_mappings(value):
            result[key] = _list_gaps(key, default, value, neighbors)
    return {key: entry for key, entry in result.items() if entry not in ({}, [])}


def _list_gaps(field: str, defaults: list[Any], existing: list[Any], neighbors: Neighbors) -> list[Any]:
    if field == "tolerations":
        # A patch replaces this list, so it has to repeat the manifest's entries.
        taints = [(each.get("key"), each.get("effect")) for each in existing]
        return [
            *existing,
            *(each for each in defaults if (each.get("key"), each.get("effect")) not in taints),
        ]
    if not all(isinstance(each.get("name"), str) for each in existing):
        return []
    by_name = {each["name"]: each for each in existing}
    if field in _CONTAINERS:
        return [{**gaps(each, by_name[each["name"]], neighbors), "name": each["name"]} for each in defaults]
    return [each for each in defaults if each["name"] not in by_name] if field in _NAMED_LISTS else []


def _loaded_variables(container: Mapping[str, Any], neighbors: Neighbors) -> Iterator[str]:
    for source in mappings(container, "envFrom"):
        for field, kind in _SOURCES.items():
            neighbor = neighbors.get((kind, text(source, field, "name")))
            for key in (*mapping(neighbor, "data"), *mapping(neighbor, "stringData")):
                yield f"{source.get('prefix', '')}{key}"


def _is_list_of_mappings(value: object) -> bool:
    return isinstance(value, list) and all(isinstance(each, Mapping) for each in value)
