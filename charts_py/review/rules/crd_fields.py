"""The risk of extending a CRD and using the extension in one sync.

Argo CD compares each existing object with a server-side dry run, before it applies anything. The API server
still has the old CRD and rejects the object, so the comparison fails and the new CRD is never applied.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import CRD, ObjectReview
from charts_py.review.rule_registry import on_apply

_STANDARD_FIELDS: Final = ("apiVersion", "kind", "metadata")


@on_apply
def crd_field_used_too_early(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    # Argo CD makes no dry run to compare an object that does not exist yet.
    if review.old is None or review.new is None or not review.application:
        return
    crd = cluster.index(_updated_crds).get((review.application, review.object.group, review.object.kind))
    if crd is None:
        return
    version = text(review.new, "apiVersion").rpartition("/")[2]
    old_schema, new_schema = _schema(crd.old, version), _schema(crd.new, version)
    if new_schema is None:
        return
    body = {key: value for key, value in review.new.items() if key not in _STANDARD_FIELDS}
    if old_schema is None:
        additions = [f"version {version}"]
    else:
        additions = sorted(set(_rejected(body, old_schema, "")) - set(_rejected(body, new_schema, "")))
    if additions:
        yield Finding(
            RiskRule.CRD_FIELD_TOO_EARLY,
            f"it uses {', '.join(additions)}, which this change adds to the CRD {crd.object.name}, so "
            "Argo CD's server-side diff fails on the old CRD, and nothing in the Application is applied",
            "merge the CRD first, and use the addition after that commit has synced",
        )


def _updated_crds(cluster: ClusterChange) -> dict[tuple[str, str, str], ObjectReview]:
    """Index the updated CRDs by their Application, and by the group and kind that they define."""
    return {
        (crd.application, text(crd.new, "spec", "group"), text(crd.new, "spec", "names", "kind")): crd
        for crd in cluster.changed(CRD)
        if crd.updated
    }


def _schema(crd: Manifest | None, version: str) -> Mapping[str, Any] | None:
    """Return the schema of a version, or None if the CRD does not serve that version."""
    for entry in mappings(crd, "spec", "versions"):
        if entry.get("name") == version and entry.get("served"):
            return mapping(entry, "schema", "openAPIV3Schema")
    return None


def _rejected(value: Any, schema: Mapping[str, Any], path: str) -> Iterator[str]:
    """Yield the fields that a schema does not declare, and the values that its enums do not allow."""
    if isinstance(schema.get("enum"), list) and value not in schema["enum"]:
        yield f"the value {value} of {path}"
    if isinstance(value, list):
        for entry in value:
            yield from _rejected(entry, mapping(schema, "items"), f"{path}[]")
    if not isinstance(value, dict) or not schema:
        return
    properties = mapping(schema, "properties")
    allows_any = schema.get("additionalProperties") or schema.get("x-kubernetes-preserve-unknown-fields")
    for key, entry in value.items():
        child_path = f"{path}.{key}" if path else key
        if key in properties:
            yield from _rejected(entry, mapping(properties, key), child_path)
        elif allows_any:
            yield from _rejected(entry, mapping(schema, "additionalProperties"), child_path)
        else:
            yield child_path
