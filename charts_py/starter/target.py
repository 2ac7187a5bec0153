"""Describe where a new fleet is deployed, and turn that into lines of its fleet file. No I/O."""

from __future__ import annotations

import json
import textwrap
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from charts_py.contract import clouds, names
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.third_party import MIN_ARGOCD_VERSION, NEW_FLEET_KUBERNETES
from charts_py.starter.branches import Refs
from charts_py.starter.cluster_defaults import cluster_settings, image_architecture

SOAK: Final = "10m"

_MIN_AGE: Final = "history: {minAgeHours: 24}"
_SELECTOR_COMMENT: Final = "NovaCron's images run only on Linux nodes that match images.architecture."
_EXAMPLE_REGISTRY: Final = "registry.example.com/team"
_EXAMPLE_URL: Final = "https://git.example.com/platform/fleet.git"


@dataclass(frozen=True, kw_only=True)
class Target:
    provider: str = "none"
    kubernetes: str = NEW_FLEET_KUBERNETES
    repo_url: str = ""
    refs: Refs = field(default_factory=Refs)
    context: str = ""
    """The kubeconfig context of the first region."""
    argocd_namespace: str = ""
    """The namespace of Argo CD, if it runs in the first region's cluster."""
    argocd_version: tuple[int, int] | None = None
    responses: Mapping[str, object] = field(default_factory=dict)
    """The cluster's response for each of `cluster_defaults.PATHS`, if a cluster was queried."""


def template_values(target: Target, *, runtime: bool) -> dict[str, str]:
    settings = _region_settings(target, runtime=runtime)
    lines = textwrap.indent(yaml.safe_dump(settings, sort_keys=False), "    ").rstrip()
    lines = lines.replace(" nodeSelector:\n", f" nodeSelector:  # {_SELECTOR_COMMENT}\n")
    return {
        "provider": target.provider,
        "kubernetes": target.kubernetes,
        # Only NovaCron's own StorageClass is known to have XFS. Elsewhere, a day of full copies would fill
        # the volume, and replication would stop.
        "history": _MIN_AGE if clouds.CLOUDS[target.provider].csi_driver else f"# {_MIN_AGE}",
        "images": _images_lines(target),
        "argocd": _argocd_line(target),
        "region_settings": f"\n{lines}" if settings else "",
    }


def _images_lines(target: Target) -> str:
    if architecture := image_architecture(target.responses):
        return f"images:\n  # registry: {_EXAMPLE_REGISTRY}\n  architecture: {architecture}"
    return f"# images: {{registry: {_EXAMPLE_REGISTRY}}}"


def _argocd_line(target: Target) -> str:
    entries = [
        "mode: hub",
        f"repoURL: {json.dumps(target.repo_url or _EXAMPLE_URL)}",
        f"revision: {json.dumps(target.refs.default_branch, ensure_ascii=False)}",
        f"soak: {SOAK}",
    ]
    if target.argocd_namespace not in ("", names.ARGOCD_NAMESPACE):
        entries.append(f"namespace: {json.dumps(target.argocd_namespace)}")
    if target.argocd_version and MIN_ARGOCD_VERSION <= target.argocd_version < ArgoCd().required_version:
        entries.append('version: "{}.{}"'.format(*target.argocd_version))
    line = f"argocd: {{{', '.join(entries)}}}"
    return line if target.repo_url else f"# {line}"


def _region_settings(target: Target, *, runtime: bool) -> dict[str, Any]:
    settings: dict[str, Any] = {}
    if target.repo_url and target.argocd_namespace:
        settings["cluster"] = IN_CLUSTER
    if target.context:
        settings["context"] = target.context
    if not runtime:
        return settings

    # Without the cluster's responses, Argo CD might install an add-on that the cluster already has.
    installs_add_ons = bool(target.repo_url and target.responses)
    if installs_add_ons:
        settings["addOns"] = {}
    return settings | cluster_settings(target.provider, target.responses, add_ons=installs_add_ons)
