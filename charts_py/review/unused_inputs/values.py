"""Find the new and changed Helm values without effect, and the old ones that a chart no longer reads."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from typing import Any

from charts_py.contract.accessors import value_at
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.renderers.errors import BrokenSourceError
from charts_py.review.helm_values import parse_mapping
from charts_py.review.unused_inputs.chart_keys import ChartKeys, Key, all_keys
from charts_py.review.unused_inputs.model import SourceChange, Suspect
from charts_py.review.unused_inputs.releases import ChartInstallation, Layer, releases


class UnreadValues:
    """Reads each chart at most once, and only if the chart changes or a value is suspect."""

    def __init__(self) -> None:
        self._charts: dict[object, ChartKeys] = {}

    def suspects(self, change: SourceChange) -> Iterator[Suspect]:
        old_releases = {each.name: each for each in releases(change.old, change.file)} if change.old else {}
        for release in releases(change.new, change.file):
            old = old_releases.get(release.name)
            for layer in release.layers:
                yield from self._layer_suspects(change, old, release, layer)
                if old is not None and not _chart_changes(old, release, change):
                    yield from self._ineffective_edits(change, old, release, layer)

    def _ineffective_edits(
        self, change: SourceChange, old: ChartInstallation, new: ChartInstallation, layer: Layer
    ) -> Iterator[Suspect]:
        """Yield the edited values that do not seem to reach the output, although their feature is on."""
        old_values = _old_values(change, old, layer)
        keys = list(_edits_without_trace(change, old_values, layer))
        if not keys:
            return

        chart, unread = self._chart_keys(new), self._unread(new, layer)
        old_layers, new_layers = ([each.values for each in release.layers] for release in (old, new))
        baseline = cache(lambda: layer.with_values(layer.values).render())
        old_keys = set(all_keys(old_values))
        reported_features = set()
        for key in keys:
            repeats_default = chart.effective(key, old_layers) == value_at(layer.values, *key)
            if key not in old_keys and (repeats_default or key in unread):
                continue  # `_layer_suspects` reports a new key that no template mentions.
            feature = key[:-1] or key
            if feature in reported_features or chart.is_turned_off(key, new_layers):
                continue

            reported_features.add(feature)
            name = ".".join(key)
            risk = Finding(
                RiskRule.VALUE_UNUSED,
                f"the new value of {name} has no effect on the chart's output",
                "check whether another value overrides it, and under which condition a template reads it",
            )
            confirm = partial(_has_no_effect, layer, key, baseline)
            yield Suspect(file=layer.file, subject=name, risk=risk, confirm=confirm)

    def _layer_suspects(
        self, change: SourceChange, old: ChartInstallation | None, new: ChartInstallation, layer: Layer
    ) -> Iterator[Suspect]:
        keys = set(all_keys(layer.values))
        old_keys = set(all_keys(_old_values(change, old, layer)))
        is_upgrade = old is not None and _chart_changes(old, new, change)
        if not keys or (keys <= old_keys and not is_upgrade):
            return

        unread = self._unread(new, layer)
        dropped: set[Key] = set()
        if unread and old is not None and is_upgrade:
            dropped = (unread & old_keys) - self._unread(old, layer)
        reported = dropped | (unread - old_keys)

        baseline = cache(lambda: layer.with_values(layer.values).render())
        for key in sorted(reported):
            if (
                key[:-1] in reported
                or key[0] in layer.anchor_holders
                or _is_empty(value_at(layer.values, *key))
            ):
                continue
            chart = self._chart_keys(new)
            shown = chart.without_data(key) if change.is_confidential else key
            yield Suspect(
                file=layer.file,
                subject=".".join(shown),
                risk=_risk(shown, chart.nearest(shown), is_dropped=key in dropped),
                is_independent=key in dropped,
                confirm=partial(_has_no_effect, layer, key, baseline),
            )

    def _unread(self, release: ChartInstallation, layer: Layer) -> set[Key]:
        return self._chart_keys(release).unread(layer.values, are_defaults=layer.is_defaults)

    def _chart_keys(self, release: ChartInstallation) -> ChartKeys:
        if release.location not in self._charts:
            files = release.chart.repository.chart_files(release.chart.source)
            self._charts[release.location] = ChartKeys.of(files)
        return self._charts[release.location]


def _edits_without_trace(change: SourceChange, old_values: Mapping[str, Any], layer: Layer) -> Iterator[Key]:
    """Confirming a suspect runs Helm, so an edit that may explain a change of the output is not one."""
    output = cache(lambda: str(change.new_objects))
    for key in all_keys(layer.values):
        value = value_at(layer.values, *key)
        if isinstance(value, dict) or _is_empty(value) or value == value_at(old_values, *key):
            continue
        if key[0] in layer.anchor_holders:
            continue
        is_word = isinstance(value, str) and len(value.split()) == 1
        if change.old_objects == change.new_objects or (is_word and value not in output()):
            yield key


def _old_values(change: SourceChange, old: ChartInstallation | None, layer: Layer) -> Mapping[str, Any]:
    if not layer.is_inline:
        return parse_mapping(change.base.tree.read(layer.file))
    if old is not None:
        return next(each.values for each in old.layers if each.is_inline)
    # A template gives a new Application the values that it gives to all others.
    return layer.values if change.is_generated and layer.file == change.file else {}


def _chart_changes(old: ChartInstallation, new: ChartInstallation, change: SourceChange) -> bool:
    before, after = old.chart.request.settings, new.chart.request.settings
    if any(before.get(name) != after.get(name) for name in ("repoURL", "chart", "path", "targetRevision")):
        return True
    if not new.chart.is_local:
        return False
    return bool(change.changed_paths - {layer.file for layer in new.layers})


def _risk(key: Key, nearest: Key | None, *, is_dropped: bool) -> Finding:
    name = ".".join(key)
    fix = f"the nearest key is {'.'.join(nearest)}" if nearest else "check the chart's values.yaml"
    if is_dropped:
        return Finding(RiskRule.VALUE_UNUSED, f"the chart no longer reads {name}, so it has no effect", fix)
    return Finding(RiskRule.VALUE_UNUSED, f"the chart does not read {name}, so it has no effect", fix)


def _is_empty(value: Any) -> bool:
    return value in (None, "", [], {})


def _has_no_effect(layer: Layer, key: Key, baseline: Callable[[], list[Manifest]]) -> bool:
    expected = baseline()
    try:
        return layer.with_values(_altered_at(layer.values, key)).render() == expected
    except BrokenSourceError:
        return False  # A template or the chart's schema objects to the value, so it is read.


def _altered_at(values: Any, key: Key) -> Any:
    """Give a key another value. Removing the key would show nothing if it repeats a default."""
    if key:
        return {**values, key[0]: _altered_at(values.get(key[0]), key[1:])}
    if isinstance(values, dict):
        return {"altered": "altered"} | {name: _altered_at(value, ()) for name, value in values.items()}
    if isinstance(values, list):
        return [] if values else ["altered"]
    if isinstance(values, bool):
        return not values
    if isinstance(values, int | float):
        return 0 if values else 1
    return "" if values else "altered"
