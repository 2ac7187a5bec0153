"""Risks that the API server refuses a valid object because of the way in which Argo CD applies it.

The end-to-end scenario `stuck-syncs` has a case for each of these predictions.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace
from enum import Enum, auto
from typing import Any

from charts_py.contract.accessors import mapping, mappings, string_map, text, texts
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.labels import LAST_APPLIED
from charts_py.contract.manifest import MAX_ANNOTATION_BYTES, Manifest, ObjectId, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.review.model import APPLICATION, ObjectReview
from charts_py.review.pod_references import CLAIM
from charts_py.review.rule_registry import on_apply
from charts_py.validation.argocd_project import entry_matches
lazy from charts_py.review.breakage.server_side import server_side_risks


class _Mode(Enum):
    CLIENT_SIDE = auto()
    SERVER_SIDE = auto()
    REPLACE = auto()


def _mode(manifest: Manifest | None, application: ArgoApplication) -> _Mode:
    own_options = argo.sync_options(manifest)
    options = own_options.union(application.sync_options)
    if "Replace=true" in options:
        return _Mode.REPLACE
    if "ServerSideApply=true" in options and "ServerSideApply=false" not in own_options:
        return _Mode.SERVER_SIDE
    return _Mode.CLIENT_SIDE


@on_apply
def object_conflicts_with_apply_mode(review: ObjectReview) -> Iterator[Finding]:
    manifest = review.new
    if manifest is None or review.applied_manually:
        return
    if not _generated_field(manifest) and _client_side_bytes(manifest) <= MAX_ANNOTATION_BYTES:
        return
    application = review.region_objects.application(review.application)
    if application is None or (risk := _refusal(manifest, application.definition, "it")) is None:
        return

    if _mode(manifest, application.definition) is _Mode.REPLACE:
        is_proven = review.updated  # The first sync creates the object, and only later ones replace it.
    else:
        # If the old version was too large as well, someone may sync it with other options.
        is_proven = review.old is None or _refusal(review.old, application.definition, "it") is None
    yield risk if is_proven else replace(risk, severity=Severity.WARNING)


@on_apply
def new_apply_mode_conflicts_with_objects(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(APPLICATION) or review.old is None or review.new is None:
        return
    old, new = ArgoApplication(manifest=review.old), ArgoApplication(manifest=review.new)
    if _mode(None, new) in (_mode(None, old), _Mode.SERVER_SIDE):
        return
    application = review.region_objects.application(new.name)
    if application is None:
        return
    skips_unchanged = "ApplyOutOfSyncOnly=true" in new.sync_options
    for manifest in application.read_objects():
        risk = _refusal(manifest, new, str(ObjectId.of(manifest)))
        if risk is not None and _mode(manifest, old) is not _mode(manifest, new):
            yield replace(risk, severity=Severity.WARNING) if skips_unchanged else risk


@on_apply
def server_side_apply_refuses_old_faults(review: ObjectReview) -> Iterator[Finding]:
    manifests = list(filter(argo.sync_phases, _newly_server_side(review)))
    context = review.region_objects.validation_context() if manifests else None
    if context is not None:
        yield from server_side_risks(manifests, context)


def _newly_server_side(review: ObjectReview) -> Iterator[Manifest]:
    """Yield the objects that a change of sync options switches to server-side apply."""
    if review.old is None or review.new is None or review.built_in:
        return

    if argo.sync_options(review.old) != argo.sync_options(review.new):
        owner = review.region_objects.application(review.application)
        if owner is not None and _mode(review.new, owner.definition) is _Mode.SERVER_SIDE:
            yield review.new

    if review.is_a(APPLICATION):
        old, new = ArgoApplication(manifest=review.old), ArgoApplication(manifest=review.new)
        if _mode(None, old) is _Mode.SERVER_SIDE or _mode(None, new) is not _Mode.SERVER_SIDE:
            return
        application = review.region_objects.application(new.name)
        for manifest in application.read_objects() if application else ():
            if _mode(manifest, new) is _Mode.SERVER_SIDE and _mode(manifest, old) is not _Mode.SERVER_SIDE:
                yield manifest


@on_apply
def ignored_managed_fields_are_applied(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(APPLICATION):
        return
    for kind in sorted(_kinds_with_managed_fields(review.new) - _kinds_with_managed_fields(review.old)):
        yield Finding(
            RiskRule.APPLY_FAILS,
            f"RespectIgnoreDifferences copies the ignored managedFields of each existing {kind} into a "
            "server-side apply, so the sync fails",
            "remove metadata.managedFields from ignoreDifferences",
            severity=Severity.WARNING,
        )


def _kinds_with_managed_fields(manifest: Manifest | None) -> set[str]:
    application = ArgoApplication(manifest=manifest or {})
    if _mode(None, application) is not _Mode.SERVER_SIDE:
        return set()
    kinds = set()
    for entry in _respected_differences(application):
        paths = {*texts(entry, "jsonPointers"), *texts(entry, "jqPathExpressions")}
        if paths & {"/metadata/managedFields", ".metadata.managedFields"}:
            kinds.add(text(entry, "kind").strip("*") or "object")
    return kinds


def _respected_differences(application: ArgoApplication) -> list[Mapping[str, Any]]:
    """Return the `ignoreDifferences` entries whose live values a sync copies into the applied object."""
    if "RespectIgnoreDifferences=true" not in application.sync_options:
        return []
    return mappings(application.manifest, "spec", "ignoreDifferences")


def _refusal(manifest: Manifest, application: ArgoApplication, subject: str) -> Finding | None:
    if not argo.sync_phases(manifest):
        return None
    mode = _mode(manifest, application)
    if mode is _Mode.CLIENT_SIDE and (size := _client_side_bytes(manifest)) > MAX_ANNOTATION_BYTES:
        return Finding(
            RiskRule.APPLY_FAILS,
            f"the sync fails because {subject} is too large for client-side apply, which needs "
            f"{size // 1024} KiB of annotations where the limit is 256 KiB",
            "set the sync option ServerSideApply=true on the object or its Application",
        )

    field = _generated_field(manifest)
    is_recreated = argo.is_hook(manifest) or "Force=true" in argo.sync_options(manifest)
    if mode is not _Mode.REPLACE or not field or is_recreated:
        return None
    if any(entry_matches(entry, ObjectId.of(manifest)) for entry in _respected_differences(application)):
        return None
    return Finding(
        RiskRule.APPLY_FAILS,
        f"once {subject} exists, a sync fails because Replace=true removes the immutable {field} that "
        "Kubernetes has set",
        "set Replace=true only on the other objects that need it",
    )


def _generated_field(manifest: Manifest) -> str:
    """Return an immutable field that the manifest omits and Kubernetes fills in, if there is one."""
    kind, spec = qualified_kind(ObjectId.of(manifest)), mapping(manifest, "spec")
    if kind == CLAIM and not spec.get("volumeName"):
        return "spec.volumeName"
    if kind == "Job.batch" and not spec.get("manualSelector") and "ttlSecondsAfterFinished" not in spec:
        return "spec.selector"
    return ""


def _client_side_bytes(manifest: Manifest) -> int:
    """Return the size of the annotations after a client-side apply, without Argo CD's tracking ID."""
    annotations = string_map(manifest, "metadata", "annotations")
    if annotations.pop(LAST_APPLIED, None):
        manifest = {**manifest, "metadata": {**manifest["metadata"], "annotations": annotations}}
    copy = json.dumps(manifest, separators=(",", ":"), ensure_ascii=False, default=str)
    content = "".join((LAST_APPLIED, copy, *annotations, *annotations.values()))
    # Go's JSON encoder writes each of these characters as an escape sequence of six bytes.
    escapes = sum(map(copy.count, "<>&"))
    return len(content.encode(errors="replace")) + 5 * escapes
