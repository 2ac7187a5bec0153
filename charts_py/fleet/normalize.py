"""Turn a document that a user wrote, exported or rendered into the object to deploy. No I/O.

If an Argo CD or Helm hook has only `generateName`, NovaCron derives a name from that prefix and the hook's
phase, such as `migrate-presync`. The hook still runs on every sync, but each run replaces the previous one.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from typing import Any, Final

from charts_py.contract import kinds, labels
from charts_py.contract.accessors import value_at
from charts_py.contract.labels import LAST_APPLIED
from charts_py.contract.manifest import Manifest, ObjectId

_MAPS: Final = ("annotations", "labels")
_SERVER_FIELDS: Final = frozenset(
    {"creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"}
)
"""Metadata that the API server sets. It rejects an applied object that contains some of these fields."""

_HOOKS: Final = (
    ("argocd.argoproj.io/hook", "argocd.argoproj.io/hook-delete-policy", "BeforeHookCreation"),
    ("helm.sh/hook", "helm.sh/hook-delete-policy", "before-hook-creation"),
)
"""For Argo CD and Helm: the hook annotation, the deletion policy annotation, and the policy that recreates
the hook.
"""
_MAX_JOB_NAME: Final = 63
_NOT_AN_OBJECT: Final = "not a Kubernetes object: apiVersion, kind and metadata.name are required"


def normalize_manifest(document: object) -> Manifest:
    """Return the desired state in `document`, without the fields that an API server adds to an export.

    Nulls in the body of a custom resource are kept, because only its schema says whether they are data.

    Raises:
        ValueError: The document is not a Kubernetes object. The message is meant for the user.
    """
    if isinstance(document, dict) and kinds.is_sops_ciphertext(document.get("kind")):
        raise ValueError(
            "SOPS encrypted the whole document, so the object cannot be identified; encrypt only its values, "
            "with: sops encrypt --encrypted-regex '^(data|stringData)$'"
        )
    if not isinstance(document, dict) or not isinstance(document.get("metadata"), dict):
        raise ValueError(_NOT_AN_OBJECT)
    metadata = _without_nulls(document["metadata"])
    _check_identity(document, metadata)

    is_exported = not _SERVER_FIELDS.isdisjoint(metadata)
    manifest = _desired_body(document, is_exported=is_exported)
    metadata = _desired_metadata(metadata)
    manifest["metadata"] = metadata if metadata.get("name") else _named_hook(metadata)
    return manifest


def _check_identity(document: Mapping[str, Any], metadata: Mapping[str, Any]) -> None:
    name = metadata.get("name") or metadata.get("generateName")
    for required in (document.get("apiVersion"), document.get("kind"), name):
        if not isinstance(required, str) or not required:
            raise ValueError(_NOT_AN_OBJECT)

    if not isinstance(metadata.get("namespace", ""), str):
        raise ValueError("metadata.namespace must be a string; quote it")


def _desired_body(document: Mapping[str, Any], *, is_exported: bool) -> Manifest:
    body = {key: value for key, value in document.items() if value is not None}
    if is_exported:
        body.pop("status", None)
    if kinds.is_built_in(document["apiVersion"].rpartition("/")[0]):
        body = _without_nulls(body)
    return body


def _desired_metadata(metadata: dict[str, Any]) -> dict[str, Any]:
    """Drop the fields that the API server and kubectl add, and empty labels and annotations."""
    if isinstance(metadata.get("annotations"), dict):
        metadata["annotations"].pop(LAST_APPLIED, None)

    for field in _MAPS:
        if not metadata.get(field):
            metadata.pop(field, None)
        elif not isinstance(metadata[field], dict):
            raise ValueError(f"metadata.{field} must be a mapping")
    return {key: value for key, value in metadata.items() if key not in _SERVER_FIELDS}


def _without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_nulls(entry) for key, entry in value.items() if entry is not None}
    return [_without_nulls(entry) for entry in value] if isinstance(value, list) else value


def _named_hook(metadata: Mapping[str, Any]) -> dict[str, Any]:
    """Give a hook with `generateName` a fixed name, and have it recreated on every sync.

    File names, patches, waivers and server-side apply all need a name. Argo CD documents this form as the
    alternative to `generateName` for a hook that runs on every sync.
    """
    annotations = dict(metadata.get("annotations", {}))
    phases = next((str(annotations[hook]) for hook, _, _ in _HOOKS if annotations.get(hook)), "Skip")
    if phases == "Skip":
        raise ValueError(
            "metadata.generateName is only supported for hooks; set metadata.name, or add the annotation "
            f"{_HOOKS[0][0]}"
        )
    for _, policy, recreate in _HOOKS:
        # Without any policy, Argo CD and Helm recreate a hook by default.
        if annotations.get(policy) and recreate not in str(annotations[policy]):
            annotations[policy] = f"{annotations[policy]},{recreate}"
    annotations.setdefault(
        labels.EXPLANATION,
        "NovaCron derived the name from generateName. Each sync replaces the previous run.",
    )
    suffix = "-".join(re.findall("[a-z]+", phases.lower()))[: _MAX_JOB_NAME // 2].rstrip("-")
    prefix = metadata["generateName"][: _MAX_JOB_NAME - len(suffix) - 1].rstrip("-.")
    others = {key: value for key, value in metadata.items() if key not in ("name", "generateName")}
    return {"name": f"{prefix}-{suffix}", **others, "annotations": annotations}


def cluster_scoped_kinds(documents: Iterable[Mapping[str, Any]]) -> set[tuple[str, str]]:
    """Return the group and kind of each cluster-scoped custom resource that a CRD in `documents` defines."""
    return {
        (str(value_at(crd, "spec", "group")), str(value_at(crd, "spec", "names", "kind")))
        for crd in documents
        if crd.get("kind") == "CustomResourceDefinition" and value_at(crd, "spec", "scope") == "Cluster"
    }


def apply_default_namespace(
    manifest: Manifest, default: str, cluster_scoped: Collection[tuple[str, str]]
) -> Manifest:
    """Return `manifest` in the namespace that `kubectl apply --namespace DEFAULT` would put it in.

    The API server ignores the namespace of a cluster-scoped object. It is removed here, because the
    AppProject would otherwise list the kind as namespaced and Argo CD would refuse to sync the object.
    """
    identity = ObjectId.of(manifest)
    kind = (identity.group, identity.kind)
    metadata = manifest["metadata"]
    if kind in kinds.CLUSTER_SCOPED or kind in cluster_scoped:
        return {**manifest, "metadata": {key: value for key, value in metadata.items() if key != "namespace"}}
    if identity.namespace or not default:
        return manifest
    return {**manifest, "metadata": {**metadata, "namespace": default}}
