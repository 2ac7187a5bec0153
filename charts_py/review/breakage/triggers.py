"""Decide from a changed object alone how much validation it needs.

Validation is slow, and most changes only update an image, so the review takes two shortcuts:

- A change that only updates versions is not validated (`needs_validation`).
- A change that cannot alter references between objects is validated without searching the repository for the
  objects at the other end of those references (`can_change_references`).

The patterns below list the fields that qualify. They must match all of `Change.path`, which looks like
`spec.template.spec.containers[api].image`. A pattern that matches too much hides findings, while a missing
field only costs time.
"""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.schema.patterns import LABEL_VALUE
from charts_py.contract.workload_kinds import AUTOSCALER_KINDS
from charts_py.review.change import Change
from charts_py.review.model import ObjectReview

_VERSION_FIELD: Final = re.compile(
    r"""
      .*\.image                      # A container image.
    | .*\.targetRevision             # The Git revision or chart version of an Argo CD source.
    | .*\.annotations\.checksum/.*   # A configuration hash, which charts use to restart pods.

    # The chart version and the application version, on the object or on a template inside it.
    | (.*\.)?metadata\.labels\.helm\.sh/chart
    | (.*\.)?metadata\.labels\.app\.kubernetes\.io/version
    """,
    re.VERBOSE,
)
"""The fields that an ordinary image or chart update changes."""

_BOUNDS: Final = "|".join(f"{kind.minimum.field}|{kind.maximum.field}" for kind in AUTOSCALER_KINDS.values())
_FIELD_WITHOUT_REFERENCES: Final = re.compile(
    rf"""
      spec\.(replicas|{_BOUNDS})                 # The size of a workload, or its autoscaler's limits.
    | spec\.schedule                             # A schedule, as in a CronJob.
    | .*\.env\[[^]]*\]\.value                    # A literal `env[NAME].value`, but not `valueFrom`.

    # These fields match at any depth below the top level, together with everything inside them.
    | .*\.(args|command)\b.*                     # A container's command line.
    | .*\.resources\b.*                          # Requests and limits, or any other field with this name.
    | .*\.\w+Probe\b.*                           # Liveness, readiness and startup probes.
    | .*\.(tolerations|nodeSelector)\b.*         # The nodes that a pod can run on.
    | .*\.annotations\b.*                        # Except for `_CERT_MANAGER_ANNOTATIONS`.
    """,
    re.VERBOSE,
)
"""The fields that are assumed neither to refer to another object nor to be referred to."""

_CERT_MANAGER_ANNOTATIONS: Final = "cert-manager.io/"
"""These name a Certificate, or decide whether an Ingress gets its TLS Secret from cert-manager."""

_DATA_FIELDS: Final = ("data", "stringData", "binaryData", "spec.encryptedData")
"""The contents of a ConfigMap, Secret or SealedSecret. Other objects refer to the keys, not to the values."""


def needs_validation(review: ObjectReview) -> bool:
    """Return whether the change can introduce a validation finding, in this object or in another."""
    if review.built_in:
        return _can_break_user_objects(review)
    if any(review.changed("spec.template.metadata.labels")):
        return True  # A selector can include the version.
    return not is_routine(review)


def is_routine(review: ObjectReview) -> bool:
    """Return whether the change only updates versions."""
    return review.updated and all(map(_is_version_update, review.changes))


def can_change_references(review: ObjectReview) -> bool:
    """Return whether the change can alter what the object refers to, or what it offers to others."""
    if not review.updated:
        return True
    for change in review.changes:
        replaces_data_value = change.op == "replace" and change.is_under(*_DATA_FIELDS)
        if replaces_data_value or _is_version_update(change):
            continue
        if _changes_cert_manager_annotation(change) or not _FIELD_WITHOUT_REFERENCES.fullmatch(change.path):
            return True
    return False


def _changes_cert_manager_annotation(change: Change) -> bool:
    # If all annotations are added or removed at once, their names are in the value instead of the path.
    names_and_values = f"{change.path} {change.old} {change.new}"
    return change.is_under("metadata.annotations") and _CERT_MANAGER_ANNOTATIONS in names_and_values


def _is_version_update(change: Change) -> bool:
    """Return whether an existing version field gets another non-empty string."""
    if change.op != "replace" or not isinstance(change.new, str) or not change.new:
        return False
    if ".labels." in change.path and not re.fullmatch(LABEL_VALUE, change.new):
        return False  # Kubernetes rejects some versions as label values, such as `1.2.0+build`.
    return bool(_VERSION_FIELD.fullmatch(change.path))


def _can_break_user_objects(review: ObjectReview) -> bool:
    """Synth has validated NovaCron's own objects, so only what they take away from others matters."""
    if not review.updated:
        return review.new is None
    if review.is_a("Service") and any(review.changed("spec")):
        return True
    return any(change.op == "remove" for change in review.changes)
