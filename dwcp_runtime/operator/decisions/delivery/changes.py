"""What is to be sent to a cluster: objects that differ from what was sent last, and those that must go."""

from __future__ import annotations

import hashlib
import json
import re
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest, ObjectId, identity_of

NEVER_PRUNED_KINDS: Final = frozenset({"Namespace", "CustomResourceDefinition"})
"""Kinds that are never deleted: all that is in them would go, too, as volume claims."""

OWNERSHIP_LABELS: Final = (labels.DELIVERED_BY, labels.OWNER, labels.HUB, labels.DELIVERED_REGION)
"""Labels that say whose an object is."""

_CONFLICT_MESSAGE: Final = re.compile(r'^conflict with "(?P<manager>[^"]*)"(?P<more>.*)$', re.DOTALL)


@dataclass(frozen=True, kw_only=True, slots=True)
class AppliedObject:
    """An object as the API server has taken it from us."""

    content_digest: str
    fields_digest: str
    """Digest of the fields that are ours since then. Whoever changes one of them takes it away from us."""


@dataclass(frozen=True, kw_only=True, slots=True)
class LiveObject:
    """An object that has our mark, as it is now."""

    fields_digest: str
    version: str | None = None
    """The platform version on its label."""
    resource_version: str = ""
    """Of the object as a whole: another one after each change by anybody."""
    uid: str = ""
    """Of the object. One that comes under its name has another."""


def objects_to_apply(
    desired: Sequence[Manifest],
    applied: Mapping[ObjectId, AppliedObject],
    live: Mapping[ObjectId, LiveObject],
) -> list[Manifest]:
    """Those that are to be applied: new, changed by us, or changed by somebody else. live: with our mark."""
    to_apply = []
    for manifest in desired:
        identity = ObjectId.of(manifest)
        last_applied, current = applied.get(identity), live.get(identity)
        if (
            last_applied is None
            or current is None
            or (last_applied.content_digest, last_applied.fields_digest)
            != (content_digest(manifest), current.fields_digest)
        ):
            to_apply.append(manifest)
    return to_apply


def objects_to_prune(desired: Iterable[Manifest], live: Iterable[ObjectId]) -> list[ObjectId]:
    """Those with our mark that nobody wants any more."""
    desired_ids = {ObjectId.of(each) for each in desired}
    return sorted(
        identity
        for identity in live
        if identity not in desired_ids and identity.kind not in NEVER_PRUNED_KINDS
    )


def object_id(manifest: Manifest) -> ObjectId:
    """Its identity, the same object for all regions."""
    metadata = manifest["metadata"]
    return identity_of(
        manifest["apiVersion"], manifest["kind"], metadata.get("namespace", ""), metadata["name"]
    )


def content_digest(desired: Manifest) -> str:
    return _digest(desired)


def managed_fields_digest(metadata: Mapping[str, Any]) -> str:
    """The digest of the fields that the API server counts as the delivery's; empty without any."""
    our_fields = [
        each.get("fieldsV1")
        for each in metadata.get("managedFields") or ()
        if each["manager"] == names.DELIVERY and each["operation"] == "Apply"
    ]
    return _digest(our_fields) if our_fields else ""


def live_object(metadata: Mapping[str, Any]) -> LiveObject:
    return LiveObject(
        fields_digest=managed_fields_digest(metadata),
        version=(metadata.get("labels") or {}).get(labels.VERSION),
        resource_version=metadata["resourceVersion"],
        uid=metadata["uid"],
    )


def live_objects(
    manifests: Iterable[Manifest],
    group: str,
    kind: str,
    previous: Mapping[ObjectId, LiveObject] | None = None,
) -> dict[ObjectId, LiveObject]:
    """The objects of one kind by their metadata. Those that are on their way out count as gone.

    before: as they were known until now. What has not changed since isn't worked out again.
    """
    live: dict[ObjectId, LiveObject] = {}
    for manifest in manifests:
        metadata = manifest["metadata"]
        if "deletionTimestamp" in metadata:
            continue
        identity = identity_of(group, kind, metadata.get("namespace", ""), metadata["name"])
        cached = (previous or {}).get(identity)
        unchanged = cached is not None and cached.resource_version == metadata["resourceVersion"]
        live[identity] = cached if cached is not None and unchanged else live_object(metadata)
    return live


def release_patch(metadata: Mapping[str, Any]) -> Manifest:
    """The patch that takes an object out of our hands: without our marks, without the owner that we gave it,
    and with no field that counts as ours. All else stays, so nothing restarts."""
    owners = [each for each in metadata.get("ownerReferences") or () if each["kind"] != "NovaCronRegion"]
    other_managers = [
        each for each in metadata.get("managedFields") or () if each["manager"] != names.DELIVERY
    ]
    return {
        "metadata": {
            "labels": dict.fromkeys(OWNERSHIP_LABELS),
            "ownerReferences": owners or None,
            # An empty list would change nothing; one empty entry means that nobody has any field.
            "managedFields": other_managers or [{}],
        }
    }


def adoption_patch(
    metadata: Mapping[str, Any], ownership_labels: Mapping[str, str], *, handed_over: bool
) -> Manifest:
    """The patch that makes an object ours. given: whether people have handed it over. Who has applied it
    until then keeps no field."""
    patch: Manifest = {"labels": dict(ownership_labels)}
    if handed_over:
        fields = [
            each
            for each in metadata.get("managedFields") or ()
            if each["operation"] != "Apply" or each["manager"] == names.DELIVERY
        ]
        patch |= {"annotations": {labels.HAND_OVER: None}, "managedFields": fields or [{}]}
    return {"metadata": patch}


def _digest(value: Any) -> str:
    # Interned, since most objects are the same in hundreds of regions.
    return sys.intern(hashlib.blake2b(json.dumps(value, sort_keys=True).encode(), digest_size=12).hexdigest())


def without_fields(manifest: Manifest, paths: Collection[str]) -> Manifest | None:
    """The object without the fields that the API server names by `paths`, as in `.spec.ports[port=80].name`;
    None if one of them isn't found."""
    for path in paths:
        reduced = _without_path(manifest, path)
        if reduced is None:
            return None
        manifest = reduced
    return manifest


def _without_path(value: Any, path: str) -> Any:
    """None if the path leads nowhere."""
    if isinstance(value, Mapping):
        # Keys may have dots, as labels do: the longest that fits is meant.
        for key in sorted(value, key=len, reverse=True):
            rest = path.removeprefix(f".{key}")
            if rest == path or (rest and rest[0] not in ".["):
                continue
            remaining = {name: each for name, each in value.items() if name != key}
            if not rest:
                return remaining
            child = _without_path(value[key], rest)
            return None if child is None else {**value, key: child}
        return None
    if isinstance(value, list) and path.startswith("["):
        return _without_entry(value, path)
    return None


def _without_entry(value: list[Any], path: str) -> Any:
    selector, _, rest = path[1:].partition("]")
    for position, entry in enumerate(value):
        if not _matches_selector(entry, selector):
            continue
        if not rest:
            return value[:position] + value[position + 1 :]
        child = _without_path(entry, rest)
        return None if child is None else [*value[:position], child, *value[position + 1 :]]
    return None


def _matches_selector(entry: Any, selector: str) -> bool:
    """selector: `name="api"`, `containerPort=80,protocol="TCP"`, `="a"` for a value itself, or a position."""
    if selector.startswith("="):
        return bool(json.dumps(entry) == selector[1:])
    if not isinstance(entry, Mapping):
        return False
    expected = dict(part.partition("=")[::2] for part in selector.split(","))
    # What the list's key leaves out has a default, as the protocol of a port.
    return all(
        key not in entry or json.dumps(entry[key]) == value for key, value in expected.items()
    ) and any(key in entry for key in expected)


@dataclass(frozen=True, kw_only=True)
class FieldConflicts:
    """Fields of one object that somebody else has written otherwise."""

    ceded: tuple[tuple[str, str], ...]
    """Fields that stay with others: the path and who owns it."""
    reverted: tuple[tuple[str, str], ...]
    """Fields that somebody has changed by hand, and who it was. They are taken back."""


def classify_conflicts(causes: Iterable[Mapping[str, str]]) -> FieldConflicts:
    """causes: of the API server's refusal, one for each field.

    Who applies a field says that it is his, and keeps it. Who has only written it, as `kubectl edit` does,
    has changed what was ours: the API server tells by what version that was written, and when.
    """
    ceded: list[tuple[str, str]] = []
    reverted: list[tuple[str, str]] = []
    for cause in causes:
        match = _CONFLICT_MESSAGE.match(cause.get("message", ""))
        if cause.get("reason") != "FieldManagerConflict" or match is None:
            continue
        if match["manager"] == names.DELIVERY:
            # A mark that was put on what was there already.
            continue
        target = reverted if " using " in match["more"] else ceded
        target.append((cause.get("field", ""), match["manager"]))
    return FieldConflicts(ceded=tuple(ceded), reverted=tuple(reverted))
