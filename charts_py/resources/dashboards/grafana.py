"""Convert a short description of a dashboard into Grafana's JSON model."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal

from charts_py.contract import names

WINDOW: Final = "$__rate_interval"
"""The window of rate queries. Grafana derives it from the displayed time range and the scrape interval."""


@dataclass(frozen=True)
class Panel:
    title: str
    queries: Mapping[str, str]
    """PromQL expressions by legend text, in which `{{peer}}` stands for the value of that label."""
    unit: str = "none"
    """A Grafana unit ID, such as `s`, `bytes` or `percentunit`."""
    view: Literal["graph", "figure", "bars"] = "graph"
    """`graph` shows a time series. `figure` shows the current value, and `bars` one bar for each series."""
    no_data_text: str | None = None
    """The text to show if the queries return no series, where that has a meaning."""


@dataclass(frozen=True, kw_only=True)
class Dashboard:
    name: str
    title: str
    panels: tuple[Panel, ...]

    @property
    def uid(self) -> str:
        """The dashboard's UID, which Grafana and links use. It is the same in every region."""
        return f"{names.PRODUCT}-{self.name}"


SCHEMA_VERSION: Final = 39
"""The dashboard schema of Grafana 11. Later versions migrate it automatically."""

PANEL_WIDTH: Final = 12
"""The width in grid columns, of which Grafana has 24."""
PANEL_HEIGHT: Final = 8

_DATASOURCE: Final = {"type": "prometheus", "uid": "${datasource}"}
"""The Prometheus data source that the user selects at the top of the dashboard."""

_TYPES: Final = {"graph": "timeseries", "figure": "stat", "bars": "bargauge"}
_LEGEND: Final = {"displayMode": "list", "placement": "bottom", "showLegend": True, "calcs": []}
_LATEST_VALUE: Final = {"reduceOptions": {"calcs": ["lastNotNull"], "fields": "", "values": False}}

# Grafana's schema requires all of these options, even those that have their default value.
_OPTIONS: Final[dict[str, dict[str, Any]]] = {
    "graph": {"legend": _LEGEND, "tooltip": {"mode": "multi", "sort": "desc"}},
    "figure": {
        **_LATEST_VALUE,
        "orientation": "auto",
        "graphMode": "none",
        "colorMode": "value",
        "justifyMode": "auto",
        "textMode": "value",
        "wideLayout": True,
        "showPercentChange": False,
        "percentChangeColorMode": "standard",
    },
    "bars": {
        **_LATEST_VALUE,
        "orientation": "horizontal",
        "displayMode": "basic",
        "valueMode": "text",
        "namePlacement": "auto",
        "showUnfilled": True,
        "sizing": "auto",
        "minVizWidth": 8,
        "minVizHeight": 16,
        "maxVizHeight": 300,
        "legend": {**_LEGEND, "showLegend": False},
    },
}


def to_json_model(board: Dashboard) -> dict[str, Any]:
    return {
        "uid": board.uid,
        "title": board.title,
        "tags": [names.PRODUCT],
        "schemaVersion": SCHEMA_VERSION,
        "editable": False,
        "graphTooltip": 1,
        "time": {"from": "now-6h", "to": "now"},
        "refresh": "1m",
        "annotations": {"list": []},
        "links": [
            {
                "title": "Other dashboards",
                "type": "dashboards",
                "tags": [names.PRODUCT],
                "asDropdown": True,
                "includeVars": True,
                "keepTime": True,
                "icon": "",
                "tooltip": "",
                "targetBlank": False,
                "url": "",
            }
        ],
        "templating": {
            "list": [
                {"name": "datasource", "label": "Prometheus", "type": "datasource", "query": "prometheus"}
            ]
        },
        "panels": [_panel(number, panel) for number, panel in enumerate(board.panels)],
    }


def _panel(number: int, panel: Panel) -> dict[str, Any]:
    defaults: dict[str, Any] = {"unit": panel.unit}
    if panel.no_data_text is not None:
        defaults["noValue"] = panel.no_data_text
    return {
        "id": number + 1,
        "type": _TYPES[panel.view],
        "title": panel.title,
        "gridPos": {
            "h": PANEL_HEIGHT,
            "w": PANEL_WIDTH,
            "x": number % 2 * PANEL_WIDTH,
            "y": number // 2 * PANEL_HEIGHT,
        },
        "datasource": _DATASOURCE,
        "fieldConfig": {"defaults": defaults, "overrides": []},
        "options": _OPTIONS[panel.view],
        "targets": [
            {
                "refId": chr(ord("A") + index),
                "datasource": _DATASOURCE,
                "expr": expression,
                "legendFormat": name,
                "instant": panel.view != "graph",
                "range": panel.view == "graph",
            }
            for index, (name, expression) in enumerate(panel.queries.items())
        ],
    }
