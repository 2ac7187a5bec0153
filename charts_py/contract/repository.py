"""The layout of a fleet repository. All paths are relative to its root."""

from __future__ import annotations

from typing import Final

GENERATED: Final = "generated"
"""The generated manifests of all regions, in `ENVIRONMENT/REGION/LAYER`."""

ARGOCD: Final = "argocd"

INSTALL: Final = "install"
"""The subdirectory of `ARGOCD` with the manifests that an administrator applies to each Argo CD instance."""

APP: Final = "fleet/app/main.py"
"""The user's cdk8s app. Its directory also holds the modules, Helm charts and YAML that the app reads."""

SCHEMAS: Final = "schemas"
"""Schemas of third-party kinds. They take precedence over the schemas that NovaCron bundles."""

STATE: Final = ".novacron"
"""State that is kept between runs, and the tools that are built locally. Git ignores this directory."""

TOOLS: Final = f"{STATE}/bin"

EDITOR_SCHEMA: Final = f"{STATE}/fleet.schema.json"
"""The JSON Schema that editors use to complete and validate fleet files. Every run that reads the fleet
updates it.
"""


def layer_directory(environment: str, region: str, layer: str) -> str:
    """Return the directory of one layer of a region. One Argo CD Application syncs it."""
    return f"{GENERATED}/{environment}/{region}/{layer}"


def containing_layer_directory(path: str) -> str | None:
    """Return the `layer_directory` that contains the file `path`, or None if there is none."""
    segments = path.split("/")
    return "/".join(segments[:4]) if segments[0] == GENERATED and len(segments) > 4 else None
