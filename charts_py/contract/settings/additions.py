"""Settings that customize a region's generated objects: labels, annotations, pod settings and patches."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.manifest import ObjectId, qualified_kind
from charts_py.contract.schema.patterns import DNS_NAME, LABEL_VALUE
from charts_py.contract.schema.setting import setting
from charts_py.contract.settings import conditions

PATCHES: Final = "patches"
"""The key of a region's patches. Nulls below it are preserved when settings are merged."""

ANY_NAMESPACE: Final = "*"


def patch_keys(patches: Collection[str], target: ObjectId) -> list[str]:
    """Return the keys among `patches` that match `target`, from the least specific to the most specific."""
    if not patches:
        return []
    kinds = (target.kind, qualified_kind(target)) if target.group else (target.kind,)
    namespaces = ("", f"{ANY_NAMESPACE}/", f"{target.namespace}/") if target.namespace else ("",)
    keys = (f"{kind}/{namespace}{target.name}" for namespace in namespaces for kind in kinds)
    return [key for key in keys if key in patches]


@dataclass(frozen=True, kw_only=True)
class PodAdditions:
    """Settings that are added to pods. A value in one of your own manifests takes precedence."""

    labels: Mapping[str, str] = setting("Pod labels.", default_factory=dict, pattern=LABEL_VALUE)
    annotations: Mapping[str, str] = setting("Pod annotations.", default_factory=dict)
    node_selector: Mapping[str, str] = setting(
        "Labels that a node must have to run the pods.", default_factory=dict, pattern=LABEL_VALUE
    )
    tolerations: tuple[Mapping[str, Any], ...] = setting(
        "Tolerations, in the format of a Kubernetes pod spec.", default=()
    )
    affinity: Mapping[str, Any] = setting(
        "Affinity, in the format of a Kubernetes pod spec. It is merged with NovaCron's affinity.",
        default_factory=dict,
    )
    env: Mapping[str, str] = setting(
        "Environment variables for every container, such as HTTPS_PROXY.", default_factory=dict
    )
    image_pull_secrets: tuple[str, ...] = setting(
        "Names of Secrets with registry credentials. They must exist in the namespace of the pods.",
        default=(),
        pattern=DNS_NAME,
    )


@dataclass(frozen=True, kw_only=True)
class Pods(PodAdditions):
    """Settings that are added to all pods, with overrides for individual NovaCron workloads."""

    api: PodAdditions = setting("Overrides for the regional API's pods.", default_factory=PodAdditions)
    consensus: PodAdditions = setting(
        "Overrides for the consensus (etcd) pods.", default_factory=PodAdditions
    )
    agent: PodAdditions = setting(
        "Overrides for the DWCP node agent pods.", default_factory=PodAdditions, only_if=(conditions.DWCP,)
    )
    store: PodAdditions = setting(
        "Overrides for the replica store pod.", default_factory=PodAdditions, only_if=(conditions.DWCP,)
    )
    operator: PodAdditions = setting("Overrides for the operator pods.", default_factory=PodAdditions)


@dataclass(frozen=True, kw_only=True)
class Additions:
    """Labels, annotations, pod settings and patches for the objects of a region."""

    labels: Mapping[str, str] = setting(
        "Labels for every object and pod, such as team or cost-centre. A label in one of your own manifests "
        "takes precedence.",
        default_factory=dict,
        pattern=LABEL_VALUE,
    )
    annotations: Mapping[str, str] = setting(
        "Annotations for every object. An annotation in one of your own manifests takes precedence.",
        default_factory=dict,
    )
    pods: Pods = setting("Settings that are added to pods.", default_factory=Pods)
    patches: Mapping[str, Mapping[str, Any]] = setting(
        "Strategic merge patches for fields that no other setting covers. A key is `Kind/name`, "
        "`Kind/namespace/name` or `Kind/*/name`. Mappings and named list entries are merged, other lists are "
        "replaced, and null removes a field.",
        default_factory=dict,
    )
