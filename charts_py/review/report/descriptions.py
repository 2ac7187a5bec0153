"""Separate the descriptions in CRDs and alerts, which only people read, from the fields that take effect."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, Final

from charts_py.contract.accessors import entries, mapping
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.review.model import CRD

_ALERTS: Final = "PrometheusRule.monitoring.coreos.com"
_ALERT_TEXTS: Final = ("summary", "description", "message")
KINDS: Final = (CRD, _ALERTS)

_Holder = tuple[str, Any, str]
"""A name for a description that is the same in both versions, the mapping that has it, and its key."""


def split_descriptions(manifest: Manifest) -> tuple[Manifest, dict[str, str]]:
    """Return a copy of a CRD or PrometheusRule without its descriptions, and the descriptions by place."""
    rest = json.loads(json.dumps(manifest))
    holders = _crd_holders(rest) if qualified_kind(ObjectId.of(rest)) == CRD else _alert_holders(rest)
    texts: dict[str, str] = {}
    for place, holder, key in holders:
        if isinstance(holder.get(key), str):
            texts[place] = texts.get(place, "") + holder.pop(key)
    return rest, texts


def _alert_holders(rules: Manifest) -> Iterator[_Holder]:
    for _, rule in entries(rules, "spec.groups[].rules[]"):
        for key in _ALERT_TEXTS:
            yield f"{rule.get('alert')} {mapping(rule, 'labels')} {key}", mapping(rule, "annotations"), key


def _crd_holders(crd: Manifest) -> Iterator[_Holder]:
    for _, version in entries(crd, "spec.versions[]"):
        for _, column in entries(version, "additionalPrinterColumns[]"):
            yield f"{version.get('name')} column {column.get('name')}", column, "description"
        pending = [(str(version.get("name")), mapping(version, "schema", "openAPIV3Schema"))]
        while pending:
            place, schema = pending.pop()
            yield place, schema, "description"
            for path in ("properties*", "items|additionalProperties|not", "allOf|anyOf|oneOf[]"):
                pending += entries(schema, path, place)
