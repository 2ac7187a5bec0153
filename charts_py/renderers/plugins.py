"""Render the source of a config management plugin with the tool that the plugin wraps. No plugin is run."""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from charts_py.contract.accessors import text
from charts_py.contract.schema.setting import setting
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.objects import UnreadInput
from charts_py.renderers.source import Source, SourceType

Renderer = Literal["kustomize", "helm"]

_PATH_SEPARATOR: Final = re.compile(r"""(?:\\.|[\s"'=,;])+""")


@dataclass(frozen=True, kw_only=True)
class PluginSettings:
    """A config management plugin that only runs kustomize or Helm."""

    name: str = setting("The `plugin.name` of its sources. Omit it for sources without one.", default="")
    renderer: Renderer = setting("The tool that the plugin runs.")
    build_options: str = setting("The options that it passes to `kustomize build`.", default="")
    value_files: tuple[str, ...] = setting("The values files that it passes to Helm.", default=())


class UnmappedPluginError(NotRenderedError):
    """A source needs a plugin that the settings do not map to a tool."""

    suggestion: PluginSettings | None = None
    """The mapping that fits the files of the source."""


def apply_mapping(source: Source, plugins: Sequence[PluginSettings]) -> Source:
    """Return the Helm or kustomize source that a plugin's source is mapped to, or else the source itself."""
    if source.type is not SourceType.PLUGIN:
        return source

    # Argo CD chooses an unnamed plugin by the source's files, so one name can be mapped to both tools.
    mapped = {plugin.renderer: plugin for plugin in plugins if plugin.name == text(source.options, "name")}
    has_files = bool(source.tree.paths_below(source.tree.resolve(source.path)))
    renderers = _fitting_renderers(source) if has_files else list(mapped)

    for renderer in renderers:
        plugin = mapped.get(renderer)
        if plugin is None:
            continue
        helm_options = {"valueFiles": list(plugin.value_files), "ignoreMissingValueFiles": True}
        return replace(
            source,
            type=SourceType(plugin.renderer),
            request=replace(source.request, build_options=plugin.build_options),
            settings={**source.settings, "helm": helm_options},
        )
    return source


def _fitting_renderers(source: Source) -> list[Renderer]:
    renderers: list[Renderer] = []
    if any(source.tree.is_file(posixpath.join(source.path, file)) for file in FILE_NAMES):
        renderers.append("kustomize")
    if source.tree.is_file(posixpath.join(source.path, "Chart.yaml")):
        renderers.append("helm")
    return renderers


def unmapped_error(source: Source) -> UnmappedPluginError:
    name = text(source.options, "name")
    description = f"the plugin {name}" if name else "a plugin"
    error = UnmappedPluginError(
        f"The source needs {description}, and NovaCron runs no plugins.",
        "If the plugin only runs kustomize or Helm, list it under `plugins` in the settings file.",
    )
    renderers = _fitting_renderers(source)
    if "kustomize" in renderers:
        error.suggestion = PluginSettings(name=name, renderer="kustomize", build_options="--enable-helm")
    elif "helm" in renderers:
        error.suggestion = PluginSettings(name=name, renderer="helm")
    return error


def unread_arguments(source: Source) -> list[UnreadInput]:
    """Return what only a mapped plugin interprets: its variables and parameters, and the files they name."""
    plugin = source.settings.get("plugin")
    if not isinstance(plugin, dict) or not (plugin.get("env") or plugin.get("parameters")):
        return []

    arguments = json.dumps([plugin.get("env"), plugin.get("parameters")], sort_keys=True, ensure_ascii=False)
    unread = [UnreadInput.of("", arguments.encode(), "only the plugin interprets its env and parameters")]
    for word in _PATH_SEPARATOR.split(source.request.expand(arguments)):
        for directory in (source.path, "."):
            path = posixpath.normpath(posixpath.join(directory, word.lstrip("/")))
            content = source.tree.content(path)
            if content is not None:
                unread.append(UnreadInput.of(path, content, "the file is an argument of a plugin"))
    return unread
