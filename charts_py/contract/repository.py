"""Where things lie in the repository of a fleet, relative to its root."""

from __future__ import annotations

from typing import Final

GENERATED: Final = "generated"
"""The published trees of the regions, in `ENVIRONMENT/REGION/PART`."""

ARGOCD: Final = "argocd"

INSTALL: Final = "install"
"""The folder there of what people apply to each Argo CD."""

APP: Final = "fleet/app/main.py"
"""The user's cdk8s app. Its directory also holds the modules, Helm charts and YAML that the app reads."""

SCHEMAS: Final = "schemas"
"""Schemas of other projects' kinds that come before those of the package."""

STATE: Final = ".novacron"
"""What a run keeps for the next one, and the tools built for it. Git ignores it."""

TOOLS: Final = f"{STATE}/bin"

EDITOR_SCHEMA: Final = f"{STATE}/fleet.schema.json"
"""What editors complete and check fleet files with. Each run that reads them renews it."""


def layer_directory(environment: str, region: str, layer: str) -> str:
    """The folder of one part of a region's tree, which one Application of Argo CD delivers."""
    return f"{GENERATED}/{environment}/{region}/{layer}"


def containing_layer_directory(path: str) -> str | None:
    """The `layer_directory` that a file lies in; None for a file that is in none."""
    segments = path.split("/")
    return "/".join(segments[:4]) if segments[0] == GENERATED and len(segments) > 4 else None
