"""Validation rules for `argocd.layers`: a patch may change only what pruning and the rollout do not need."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text, value_at
from charts_py.contract.wildcards import matches_wildcards
from charts_py.fleet.settings_rules import BrokenRule
from charts_py.inputs.positions import KeyPath

_COMMIT: Final = re.compile("[0-9a-f]{40}")
_RESERVED_METADATA: Final = ("argocd.argoproj.io/*", "novacron.io/*", "app", "app.kubernetes.io/*")
_METADATA: Final = {"annotations": dict, "labels": dict}

_ALLOWED: Final[Mapping[str, Mapping[str, Any]]] = {
    "application": {
        "metadata": _METADATA,
        "spec": {
            "ignoreDifferences": list,
            "info": list,
            "revisionHistoryLimit": int,
            "syncPolicy": {"automated": {"enabled": bool, "selfHeal": bool}, "syncOptions": list},
        },
    },
    "project": {
        "metadata": _METADATA,
        "spec": {"description": str, "orphanedResources": dict, "roles": list, "syncWindows": list},
    },
}
"""The fields that each patch can set, with their types."""

_TYPE_NAMES: Final = {
    dict: "a mapping",
    list: "a list",
    str: "a string",
    int: "an integer",
    bool: "a boolean",
}

_SYNC_OPTIONS: Final = (
    "ApplyOutOfSyncOnly=true",
    "RespectIgnoreDifferences=true",
    "SkipDryRunOnMissingResource=true",
    "Validate=false",
)

_REASONS: Final = {
    "finalizers": "a renamed or removed region would then lose its workloads",
    "prune": "removed objects would stay in the cluster and hold back later regions",
    "allowEmpty": "NovaCron sets it when Argo CD must prune the last objects",
    "retry": "another policy would let a failed sync block its fix, or reuse a confirmed deletion",
    "source*": "the rollout pins the generated directory to a commit",
    "destination": "Argo CD would no longer prune the objects in the region's cluster",
    "destinations": "NovaCron derives it from the objects that Argo CD must sync and prune",
    "*Resource*list": "NovaCron derives it from the objects that Argo CD must sync and prune",
}


def layer_findings(data: Mapping[str, Any]) -> Iterator[BrokenRule]:
    """Yield the findings of a fleet file, which does not have to conform to the schema."""
    argocd = mapping(data, "argocd")
    if mapping(argocd, "layers") and argocd.get("mode", "none") == "none":
        yield BrokenRule(("argocd", "layers"), "this setting needs Argo CD; set argocd.mode, or remove it")
    for layer, settings in mapping(argocd, "layers").items():
        for key, allowed in _ALLOWED.items():
            yield from _patch_findings(mapping(settings, key), allowed, ("argocd", "layers", layer, key))
        if value_at(settings, "project") and argocd.get("project"):
            message = "argocd.project replaces the generated AppProjects; edit that project instead"
            yield BrokenRule(("argocd", "layers", layer, "project"), message)
        for region, commit in mapping(settings, "overrides").items():
            if message := override_message(data, layer, region, commit):
                yield BrokenRule(("argocd", "layers", layer, "overrides", region), message)


def override_message(data: Mapping[str, Any], layer: str, region: str, commit: object) -> str:
    """Return what is wrong with an override, if anything. `synth/overrides.py` checks its commit in Git."""
    regions = [text(each, "name") for each in mappings(data, "regions")]
    if layer == names.ADD_ONS:
        return "add-ons run a chart version instead of a commit; change the region's addOns instead"
    if region not in regions:
        return f"unknown region; remove the override, or use one of: {', '.join(regions)}"
    if isinstance(commit, str) and not _COMMIT.fullmatch(commit):
        return "expected a full commit hash of 40 lowercase characters; `novacron override` writes it for you"
    return ""


def _patch_findings(
    patch: Mapping[str, Any], allowed: Mapping[str, Any], base: KeyPath
) -> Iterator[BrokenRule]:
    for key, value in patch.items():
        path, expected = (*base, key), allowed.get(key)
        expected_type = dict if isinstance(expected, dict) else expected
        if expected_type is None:
            reasons = [
                f", because {why}" for name, why in _REASONS.items() if matches_wildcards(str(key), name)
            ]
            message = f"a patch cannot set this field{''.join(reasons)}; it can set {', '.join(allowed)}"
            yield BrokenRule(path, message)
        elif key == "automated" and value is None:
            yield BrokenRule(path, "this field must be a mapping; for manual sync, use {enabled: false}")
        elif not isinstance(value, expected_type):
            yield BrokenRule(path, f"this field must be {_TYPE_NAMES[expected_type]}")
        elif isinstance(expected, dict):
            yield from _patch_findings(value, expected, path)
        else:
            yield from _entry_findings(value, path)


def _entry_findings(value: Any, path: KeyPath) -> Iterator[BrokenRule]:
    for name in value if path[-1] in _METADATA else ():
        if any(matches_wildcards(str(name), pattern) for pattern in _RESERVED_METADATA):
            message = (
                "a patch cannot set this key, because pruning and the rollout rely on its prefix; remove it"
            )
            yield BrokenRule((*path, name), message)
    for index, option in enumerate(value if path[-1] == "syncOptions" else ()):
        if option not in _SYNC_OPTIONS:
            message = (
                "this option could change how Argo CD deletes or adopts all objects; set it in the "
                "sync-options annotation of single objects instead. A patch can add "
                f"{', '.join(_SYNC_OPTIONS)}"
            )
            yield BrokenRule((*path, index), message)
