"""Find the charts that a source renders, and the places in this repository that set their values."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.inputs.text import decode_text
from charts_py.renderers.source import Request, SourceType
from charts_py.renderers.tree import Tree
from charts_py.review.helm_values import inline_values, parse_mapping
from charts_py.review.unused_inputs.model import SourceVersion

_TOP_LEVEL_BLOCK: Final = re.compile(r"^([\w.-]+):(.*(?:\n(?![\w.-]+:).*)*)", re.MULTILINE)
_ANCHOR: Final = re.compile(r"(?:^|[:-]) +&[\w-]")


@dataclass(frozen=True, kw_only=True)
class Layer:
    """One values file, or the values that are written in an Application or a kustomization."""

    file: str
    values: Mapping[str, Any]
    with_values: Callable[[Mapping[str, Any]], SourceVersion]
    is_inline: bool = False
    is_defaults: bool = False
    """Whether it is the chart's own `values.yaml`."""
    anchor_holders: frozenset[str] = frozenset()
    """The top-level keys that define YAML anchors, through which their values have an effect elsewhere."""


@dataclass(frozen=True, kw_only=True)
class ChartInstallation:
    name: str
    """Identifies the release within its source across revisions."""
    chart: SourceVersion
    layers: Sequence[Layer]

    @property
    def location(self) -> tuple[Tree, str]:
        return self.chart.source.tree, self.chart.source.path


def releases(version: SourceVersion, application_file: str) -> Iterator[ChartInstallation]:
    if version.source.type is SourceType.HELM:
        yield ChartInstallation(
            name="", chart=version, layers=list(_application_layers(version, application_file))
        )
    for file, settings in version.references.kustomizations.items():
        if settings.get("helmcharts"):
            yield from _kustomize_releases(version, file)


def _application_layers(version: SourceVersion, application_file: str) -> Iterator[Layer]:
    source = version.source
    defaults = posixpath.normpath(f"{source.path}/values.yaml") if version.is_local else None
    if defaults:
        yield _file_layer(version, defaults, is_defaults=True)
    for file in version.repository.value_files(source):
        if file.tree is version.repository.tree and file.path != defaults:
            yield _file_layer(version, file.path)
    yield Layer(
        file=application_file,
        values=mapping(inline_values(source.options)),
        with_values=lambda values: version.with_options(valuesObject=values, parameters=[]),
        is_inline=True,
        anchor_holders=_anchor_holders(text(source.options, "values")),
    )


def _file_layer(version: SourceVersion, path: str, *, is_defaults: bool = False) -> Layer:
    content = version.repository.tree.read(path) or b""
    values = parse_mapping(content)
    return Layer(
        file=path,
        values={} if "sops" in values else values,
        with_values=partial(version.with_file, path),
        is_defaults=is_defaults,
        anchor_holders=_anchor_holders(decode_text(content) if values else ""),
    )


def _anchor_holders(content: str) -> frozenset[str]:
    return frozenset(key for key, block in _TOP_LEVEL_BLOCK.findall(content) if _ANCHOR.search(block))


def _kustomize_releases(version: SourceVersion, file: str) -> Iterator[ChartInstallation]:
    settings = parse_mapping(version.repository.tree.read(file))
    directory = posixpath.dirname(file)
    entries = mappings(settings, "helmCharts")

    def with_inline_values(entry: Mapping[str, Any], values: Mapping[str, Any]) -> SourceVersion:
        altered = [{**each, "valuesInline": values} if each is entry else each for each in entries]
        return version.with_file(file, {**settings, "helmCharts": altered})

    for entry in entries:
        name = text(entry, "name")
        if entry.get("repo"):
            url = text(entry, "repo").removeprefix("oci://")
            chart = {"repoURL": url, "chart": name, "targetRevision": text(entry, "version")}
        else:
            home = text(settings, "helmGlobals", "chartHome") or "charts"
            chart = {**version.request.settings, "path": posixpath.join(directory, home, name)}

        inline = mapping(entry, "valuesInline")
        layers = [
            Layer(file=file, values=inline, with_values=partial(with_inline_values, entry), is_inline=True)
        ]
        for path in filter(None, (text(entry, "valuesFile"), *texts(entry, "additionalValuesFiles"))):
            layers.append(_file_layer(version, posixpath.normpath(posixpath.join(directory, path))))
        yield ChartInstallation(
            name=f"{file} {name} {text(entry, 'releaseName')}",
            chart=SourceVersion(version.repository, Request(settings=chart)),
            layers=layers,
        )
