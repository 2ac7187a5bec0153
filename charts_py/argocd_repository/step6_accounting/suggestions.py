"""Write the lines of the settings file that would let NovaCron evaluate more of a change. No I/O."""

from __future__ import annotations

import glob
import json
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import yaml

from charts_py.argocd_repository.settings import PLACEHOLDER_NAME, PLACEHOLDER_SERVER, RootChart
from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.renderers.plugins import PluginSettings


class Suggestion(NamedTuple):
    """One entry of a list in the settings file."""

    key: str
    entry: str
    """In JSON, so that equal suggestions can be merged."""
    excluded_path: str = ""


def exclusion(path: str) -> Suggestion:
    return Suggestion("exclude", json.dumps(glob.escape(path)), excluded_path=path)


def plugin(settings: PluginSettings) -> Suggestion:
    entry = {"name": settings.name, "renderer": settings.renderer}
    if settings.build_options:
        entry["buildOptions"] = settings.build_options
    return Suggestion("plugins", json.dumps(entry))


def root_chart(installation: RootChart) -> Suggestion:
    entry = {
        "path": installation.path,
        "cluster": installation.cluster,
        "valueFiles": installation.value_files,
    }
    if installation.values:
        entry["values"] = installation.values
    return Suggestion("rootCharts", json.dumps(entry))


def cluster(generators: Iterable[Mapping[str, Any]]) -> Suggestion:
    """Return a cluster with the labels that the generators select. Only the user knows its name."""
    labels: dict[str, Any] = {}
    for generator in generators:
        labels |= mapping(generator, "selector", "matchLabels")
        for expression in mappings(generator, "selector", "matchExpressions"):
            if text(expression, "operator") in ("In", "Exists"):
                labels[text(expression, "key")] = min(texts(expression, "values"), default="")
    entry = {"name": PLACEHOLDER_NAME, "server": PLACEHOLDER_SERVER, "labels": labels}
    return Suggestion("clusters", json.dumps(entry))


def settings_text(suggestions: Iterable[Suggestion]) -> str:
    """Return YAML that has each suggestion once, or an empty string."""
    settings: dict[str, list[Any]] = {}
    for suggestion in sorted(set(suggestions)):
        settings.setdefault(suggestion.key, []).append(json.loads(suggestion.entry))
    if not settings:
        return ""
    return yaml.safe_dump(settings, sort_keys=False, default_flow_style=None)
