"""Generates the table of the features that a fleet file can enable."""

from __future__ import annotations

from typing import Final

from charts_py.resources.region_layers import LAYERS
from tools.docgen.markdown import table

_ARGO_CD: Final = 'argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}'


def features() -> str:
    """List each feature, the settings that enable it and its output directory."""
    rows = [
        (feature, lines, f"{layer}/{name}")
        for layer, components in LAYERS.items()
        for name, component in components.items()
        if component.description
        for lines, feature in {component.enabled_by: component.description, **component.variants}.items()
    ]
    rows += [
        ("[Argo CD Applications](../guides/argocd.md)", _ARGO_CD, "argocd/applicationsets"),
        (
            "[Add-ons](../guides/add-ons.md) that Argo CD installs",
            f"addOns: {{}}\n{_ARGO_CD}",
            "argocd/applicationsets/add-ons",
        ),
    ]
    cells = (
        (feature, "<br>".join(f"`{line}`" for line in lines.splitlines()), f"`{directory}`")
        for feature, lines, directory in rows
    )
    return table(("Feature", "Settings that enable it", "Output directory"), cells)
