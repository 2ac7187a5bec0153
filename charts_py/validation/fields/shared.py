"""The constraints of the sections that several kinds have."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import string_map, text, texts
from charts_py.contract.manifest import MAX_ANNOTATION_BYTES
from charts_py.validation.fields.formats import LABEL_KEY, LABEL_VALUE, NAME, or_empty, positive_quantity
from charts_py.validation.fields.table import (
    Fields,
    Invalid,
    Refusal,
    Section,
    not_empty,
    only_if,
    required,
    required_if,
)


def _annotations_fit(metadata: Section) -> Iterator[Invalid]:
    annotations = string_map(metadata, "annotations")
    if sum(map(len, (*annotations, *annotations.values()))) > MAX_ANNOTATION_BYTES:
        yield Invalid("annotations", "the annotations exceed 256 KiB", "move the content to a ConfigMap")


METADATA: Final = Fields(_annotations_fit, finalizers=LABEL_KEY)


def _built_in_finalizer(name: object) -> Refusal | None:
    if (
        isinstance(name, str)
        and "/" not in name
        and name not in ("kubernetes", "orphan", "foregroundDeletion")
    ):
        return Refusal(f"{name!r} is not a valid finalizer for this kind", "use the form DOMAIN/NAME")
    return LABEL_KEY(name)


CORE_METADATA: Final = METADATA.extended(finalizers=_built_in_finalizer)

_OPERATORS_WITH_VALUES: Final = ("In", "NotIn", "Gt", "Lt")
REQUIREMENT: Final = Fields(
    required_if("operator", _OPERATORS_WITH_VALUES, "values"),
    only_if("operator", _OPERATORS_WITH_VALUES, "values"),
    key=LABEL_KEY,
)
LABEL_REQUIREMENT: Final = REQUIREMENT.extended(values=LABEL_VALUE)
SELECTOR: Final = Fields(matchExpressions=LABEL_REQUIREMENT)


def _single_pod_mode_is_alone(spec: Section) -> Iterator[Invalid]:
    if set(texts(spec, "accessModes")) > {"ReadWriteOncePod"}:
        yield Invalid("accessModes", "ReadWriteOncePod conflicts with any other mode", "keep only one mode")


def _source_has_group(source: Section) -> Iterator[Invalid]:
    if (
        not source.get("apiGroup")
        and not source.get("namespace")
        and text(source, "kind") != "PersistentVolumeClaim"
    ):
        yield Invalid("apiGroup", "a value is required unless the source is a PVC", "set the field")


CLAIM_SPEC: Final = Fields(
    required("accessModes", "resources.requests.storage"),
    not_empty("volumeMode"),
    _single_pod_mode_is_alone,
    resources=Fields(requests=Fields(storage=positive_quantity)),
    selector=SELECTOR,
    storageClassName=or_empty(NAME),
    volumeAttributesClassName=or_empty(NAME),
    dataSourceRef=Fields(_source_has_group),
)
