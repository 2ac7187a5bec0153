"""Generate one ConfigMap for each dashboard, with the labels that Grafana's sidecar watches."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import cache
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Prices
from charts_py.contract.waves import Wave
from charts_py.resources.dashboards import cost, region_dashboards
from charts_py.resources.dashboards.grafana import Dashboard, to_json_model
from charts_py.resources.objects import manifest

COMPONENT: Final = "dashboards"

_NO_FLUX_SUBSTITUTION: Final = {"kustomize.toolkit.fluxcd.io/substitute": "disabled"}
"""Flux's post-build substitution would replace Grafana variables such as `${datasource}` with empty text."""


def manifests(region: Region) -> list[Manifest]:
    settings = region.dashboards
    if settings is None:
        return []
    return [
        manifest(
            "v1",
            "ConfigMap",
            f"{names.PRODUCT}-dashboard-{board.name}",
            namespace=region.monitoring.namespace,
            component=COMPONENT,
            wave=Wave.OPERATIONS,
            labels=settings.labels,
            annotations=_NO_FLUX_SUBSTITUTION,
            # The sidecar writes the files of all ConfigMaps to one directory, so the name must be unique.
            data={f"{board.uid}.json": text},
        )
        for board, text in _serialized_dashboards(has_agents=region.dwcp.enabled, prices=settings.prices)
    ]


@cache
def _serialized_dashboards(*, has_agents: bool, prices: Prices | None) -> tuple[tuple[Dashboard, str], ...]:
    """Return each dashboard with its JSON text.

    Most regions have the same dashboards. Without the cache, serializing them took a third of the time needed
    to generate all objects.
    """
    return tuple(
        (board, json.dumps(to_json_model(board), indent=2, ensure_ascii=False) + "\n")
        for board in enabled_dashboards(has_agents=has_agents, prices=prices)
    )


def enabled_dashboards(*, has_agents: bool, prices: Prices | None) -> Iterator[Dashboard]:
    """Yield the dashboards of a region. DWCP needs `has_agents`, and the cost dashboard needs `prices`."""
    yield region_dashboards.overview(has_agents=has_agents)
    yield region_dashboards.API
    yield region_dashboards.CONSENSUS
    if has_agents:
        yield region_dashboards.DWCP
    yield region_dashboards.OPERATOR
    if prices is not None:
        yield cost.dashboard(prices)
