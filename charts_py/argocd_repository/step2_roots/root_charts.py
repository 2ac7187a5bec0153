"""Determine how a chart that defines Applications is installed, if no Application says so.

Each values file such as `values-prod.yaml` is one installation. The default values count as one more, unless
they fail to render, leave a value blank that every file sets, or a file is for production.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from charts_py.argocd_repository.settings import RootChart
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.contract.accessors import mapping

_ENVIRONMENT_VALUES: Final = re.compile(r"(?:values[-_./]([^/]+)|([^/]+)[-_.]values)\.ya?ml")
_PRODUCTION: Final = frozenset({"live", "prd", "prod", "production"})


def environment_of(name: str) -> str:
    """Return `prod` for a chart's file such as `values-prod.yaml`, and an empty string for other files."""
    match = _ENVIRONMENT_VALUES.fullmatch(name)
    if match is None:
        return ""
    return match[1] or match[2]


def listed_installations(contents: Contents, chart: str) -> list[RootChart]:
    return [listed for listed in contents.settings.root_charts if listed.directory == chart]


def environment_installations(contents: Contents, chart: str) -> list[RootChart]:
    """Return one installation for each environment that has a values file in the chart."""
    installations = []
    for path in contents.below(chart):
        name = path.removeprefix(f"{chart}/")
        environment = environment_of(name)
        if environment and not contents.settings.excludes(path) and "sops" not in contents.mapping(path):
            installations.append(RootChart(path=chart, cluster=environment, value_files=(name,)))
    return installations


def defaults_may_be_installed(contents: Contents, chart: str, environments: Sequence[RootChart]) -> bool:
    """Return whether the default values may be one more environment, as beside only `values-dev.yaml`."""
    if any(environment.cluster in _PRODUCTION for environment in environments):
        return False
    defaults = contents.mapping(f"{chart}/values.yaml")
    overrides = [contents.mapping(f"{chart}/{environment.value_files[0]}") for environment in environments]
    return bool(defaults) and not _has_required_value(defaults, overrides)


def _has_required_value(defaults: Mapping[str, Any], overrides: Sequence[Mapping[str, Any]]) -> bool:
    """Return whether the defaults leave a value blank that every environment sets."""
    for key, default in defaults.items():
        if not all(values.get(key) for values in overrides):
            continue
        if default in (None, ""):
            return True
        if _has_required_value(mapping(default), [mapping(values, key) for values in overrides]):
            return True
    return False
