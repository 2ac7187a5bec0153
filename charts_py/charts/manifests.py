"""Send many manifests to cdk8s in one call to Node.js, and receive a synthesized app in one call."""

from __future__ import annotations

import contextlib
import itertools
import json
from collections.abc import Iterator, Sequence
from typing import Any, ClassVar, Final, NamedTuple, cast

import constructs
import jsii
import msgspec

from charts_py.charts._jsii import ASSEMBLY, cdk8s
from charts_py.charts.values import ESCAPE, escape_numbers
from charts_py.contract.manifest import Manifest, ObjectId


class ManifestError(ValueError):
    """A value passed to `Manifests` is not a valid manifest."""


class RenderError(RuntimeError):
    """cdk8s could not synthesize a chart, for example because a validation or a `JsonPatch` failed."""


class MissingObjectError(LookupError):
    """A construct does not have exactly one object of the requested kind and name."""


class Manifests(constructs.Construct, metaclass=jsii.JSIIMeta, jsii_type=f"{ASSEMBLY.name}.Manifests"):
    """A construct that turns plain manifests into cdk8s `ApiObject`s.

    The objects keep their names, values and key order. They do not inherit the namespace of the chart, so
    one list can mix namespaced and cluster-scoped objects.

    Args:
        scope: A chart, or a construct inside a chart.
        id: The construct ID, unique within `scope`.
        manifests: JSON-compatible dictionaries with `apiVersion`, `kind` and `metadata.name`.

    Raises:
        ManifestError: An item is not a valid manifest, or two items describe the same object.

    Example:
        >>> shop = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}
        >>> Manifests(cdk8s.Chart(cdk8s.App(), "shop"), "namespace", [shop]).object("Namespace").name
        'shop'
    """

    PRIMARY_KIND: ClassVar[str | None] = None
    """The kind of the object that `cdk8s.ApiObject.of` returns. If None, it is the first object."""

    def __init__(self, scope: constructs.Construct, id: str, manifests: Sequence[Manifest]) -> None:
        with _sending(manifests, id) as (self._entries, message):
            kinds = [entry.identity.kind for entry in self._entries.values()]
            primary = next(
                (index for index, kind in enumerate(kinds) if self.PRIMARY_KIND in (None, kind)), -1
            )
            jsii.create(self.__class__, self, [scope, id, message, primary])

    @property
    def api_objects(self) -> list[cdk8s.ApiObject]:
        """All objects of this construct."""
        return [child for child in self.node.children if isinstance(child, cdk8s.ApiObject)]

    def objects(self, kind: str) -> list[cdk8s.ApiObject]:
        """Return the objects of one kind, such as `"Service"`. The list may be empty."""
        return [child for _, child in self._find(kind)]

    def object(self, kind: str, name: str | None = None, namespace: str | None = None) -> cdk8s.ApiObject:
        """Return the only object of this kind that has the given name and namespace.

        Raises:
            MissingObjectError: No object matches, or several do. The message lists the candidates.
        """
        matches = self._find(kind, name, namespace)
        if len(matches) == 1:
            return matches[0][1]
        description = f"{kind} {name}" if name else kind
        if matches:
            candidates = ", ".join(str(identity) for identity, _ in matches)
            message = f"has more than one {description}: {candidates}. Specify the name and namespace"
        else:
            message = f"has no {description}: {self._missing_reason(kind)}"
        raise MissingObjectError(f"{self.node.path} {message}")

    def _missing_reason(self, kind: str) -> str:
        return f"it has {', '.join(str(entry.identity) for entry in self._entries.values()) or 'no objects'}"

    def _find(
        self, kind: str, name: str | None = None, namespace: str | None = None
    ) -> list[tuple[ObjectId, cdk8s.ApiObject]]:
        matches = []
        for construct_id, entry in self._entries.items():
            identity = entry.identity
            if (
                identity.kind == kind
                and name in (None, identity.name)
                and namespace in (None, identity.namespace)
            ):
                child = self.node.try_find_child(construct_id)
                if child is not None:
                    matches.append((identity, cast("cdk8s.ApiObject", child)))
        return matches


def initial_objects(construct: Manifests) -> dict[str, ObjectId]:
    """Return the objects that the construct was created with, by construct ID."""
    return {construct_id: entry.identity for construct_id, entry in construct._entries.items()}


def replace_manifests(construct: Manifests, manifests: Sequence[Manifest]) -> None:
    """Replace the objects of a construct that was created empty. Objects that remain keep their patches."""
    if list(manifests) == [entry.manifest for entry in construct._entries.values()]:
        return
    with _sending(manifests, "manifests") as (construct._entries, message):
        jsii.sinvoke(Manifests, "replaceManifests", [construct, message])


def set_final_patches(target: cdk8s.ApiObject, patches: Sequence[tuple[str, str, object]]) -> None:
    """Replace the `(operation, path, value)` patches that apply after all of the object's own."""
    jsii.sinvoke(Manifests, "setFinalPatches", [target, msgspec.json.encode(patches).decode()])


class _Entry(NamedTuple):
    """A manifest and the number by which Python and Node.js refer to it."""

    number: int
    identity: ObjectId
    construct_id: str
    manifest: Manifest


# Regions share most of their manifests, so each distinct manifest is sent to Node once per process.
_BY_JSON: Final[dict[bytes, _Entry]] = {}
_BY_NUMBER: Final[dict[int, _Entry]] = {}
_NUMBERS: Final = itertools.count()
_DIGITS_TO_ZERO: Final = bytes.maketrans(b"123456789", b"000000000")
"""Searching for a run of zeros is many times faster than a regular expression for digits."""


_ESCAPE_IN_JSON: Final = json.dumps(ESCAPE).strip('"')
_RESERVED_TEXT: Final = f'contains "{_ESCAPE_IN_JSON}", which NovaCron uses to pass values through cdk8s'


@contextlib.contextmanager
def _sending(manifests: Sequence[Manifest], id: str) -> Iterator[tuple[dict[str, _Entry], str]]:
    """Yield the entries by construct ID, and the message that the block must send to Node.js."""
    unsent: dict[bytes, _Entry] = {}
    entries: dict[str, _Entry] = {}
    for index, manifest in enumerate(manifests):
        entry = _entry(manifest, id, index, unsent)
        if entry.construct_id in entries:
            raise ManifestError(f"{id}: {entry.identity} is in the list twice")
        entries[entry.construct_id] = entry
    texts = {entry.number: b",%b" % _encode_for_node(text, entry.manifest) for text, entry in unsent.items()}
    message = b",".join(
        b"[%d%b]" % (entry.number, texts.get(entry.number, b"")) for entry in entries.values()
    )
    yield entries, f"[{message.decode()}]"
    _BY_JSON.update(unsent)
    _BY_NUMBER.update((entry.number, entry) for entry in unsent.values())


def _entry(manifest: Manifest, id: str, index: int, unsent: dict[bytes, _Entry]) -> _Entry:
    try:
        text = msgspec.json.encode(manifest)
        cached = _BY_JSON.get(text) or unsent.get(text)
        if cached is not None:
            return cached
        copy = msgspec.json.decode(text)
        if copy != manifest:
            json.dumps(manifest, allow_nan=False)  # msgspec silently converts NaN, sets and bytes
    except (TypeError, ValueError, RecursionError) as error:
        raise ManifestError(f"{id}[{index}]: {error}. A manifest must be JSON-compatible data") from error
    try:
        identity = ObjectId.of(copy)
    except (AttributeError, KeyError, TypeError) as error:
        message = f"{id}[{index}] is not a valid manifest: apiVersion, kind and metadata.name are required"
        raise ManifestError(message) from error
    if _ESCAPE_IN_JSON.encode() in text and _has_escape(copy):
        raise ManifestError(f"{id}[{index}] {_RESERVED_TEXT}. Remove that text")
    construct_id = f"{identity.kind}.{identity.group} {identity.namespace} {identity.name}"
    unsent[text] = _Entry(next(_NUMBERS), identity, construct_id, copy)
    return unsent[text]


def _has_escape(value: Any) -> bool:
    if isinstance(value, dict):
        return any(map(_has_escape, value)) or any(map(_has_escape, value.values()))
    if isinstance(value, list):
        return any(map(_has_escape, value))
    return isinstance(value, str) and ESCAPE in value


def _encode_for_node(text: bytes, manifest: Manifest) -> bytes:
    shape = text.translate(_DIGITS_TO_ZERO)
    has_large_number = b"0" * 16 in shape or b"0e0" in shape or b"0e+0" in shape
    return msgspec.json.encode(escape_numbers(manifest)) if has_large_number else text


class Synthesized(NamedTuple):
    """One object as cdk8s synthesized it. Its dictionaries are shared, so callers must not modify them."""

    path: str
    """The construct path."""
    manifest: Manifest
    original: Manifest | None
    """The manifest that was passed to `Manifests`, or None for an object of any other construct."""

    @property
    def is_unmodified(self) -> bool:
        return self.manifest is self.original


def synthesize(scope: cdk8s.App | cdk8s.Chart) -> list[Synthesized]:
    """Validate and synthesize a chart or an app. Raise RenderError if a validation or `JsonPatch` fails."""
    _SYNTHESES.append(object())
    try:
        return _fetch_objects("synthesize", scope)
    finally:
        _SYNTHESES.pop()


_SYNTHESES: Final[list[object]] = []


def current_synthesis() -> object | None:
    """Return a token that identifies the running call of `synthesize`, or None outside such a call."""
    return _SYNTHESES[-1] if _SYNTHESES else None


class HelmCall(msgspec.Struct, frozen=True, rename="camel"):
    """The arguments of a `cdk8s.Helm`. They can contain credentials, so never store or print them."""

    construct: str
    chart: str
    repo: str
    version: str
    release_name: str
    namespace: str
    values: dict[str, Any]
    flags: tuple[str, ...]
    repeats_keys: bool
    """Whether a mapping in the output has a key twice."""
    kubernetes: str = ""
    """The region's version, which synth adds."""


class Structure(msgspec.Struct, frozen=True, rename="camel"):
    """The construct paths of an app that matter beyond its objects."""

    dependencies: tuple[tuple[str, str], ...] = ()
    """For each `add_dependency` call, the dependent construct and the construct that it requires."""
    releases: tuple[str, ...] = ()
    """The `cdk8s.Helm` constructs."""
    helm_calls: tuple[HelmCall, ...] = ()
    unpinned: tuple[str, ...] = ()
    """The releases of a remote chart without an exact version."""


def structure_of(app: cdk8s.App) -> Structure:
    return msgspec.json.decode(jsii.sinvoke(Manifests, "describe", [app]), type=Structure)


def preview(scope: constructs.IConstruct, kind: str) -> list[Synthesized]:
    """Return the objects of one kind below `scope` in their current state, without running validations."""
    return _fetch_objects("preview", scope, kind)


def _fetch_objects(method: str, *arguments: Any) -> list[Synthesized]:
    try:
        text = jsii.sinvoke(Manifests, method, list(arguments))
    except RuntimeError as error:
        raise RenderError(str(error).removeprefix("Error: ")) from error
    rows = []
    may_have_escape = _ESCAPE_IN_JSON in text
    for path, number, result in msgspec.json.decode(text):
        if may_have_escape and _has_escape(result):
            raise RenderError(
                f"the output of {path} {_RESERVED_TEXT}. Remove that text from your app. If your app does "
                "not contain it, install the version of cdk8s that NovaCron requires"
            )
        original = None if number is None else _BY_NUMBER[number].manifest
        if original is not None and (result is None or result == original):
            rows.append(Synthesized(path, original, original))
        else:
            rows.append(Synthesized(path, _restore_order(original, result), original))
    return rows


def _restore_order(original: Any, result: Any) -> Any:
    """Restore the key order and floats of `original`: cdk8s sorts keys, and JavaScript writes 1.0 as 1."""
    if isinstance(original, dict) and isinstance(result, dict):
        ordered = {
            key: _restore_order(value, result[key]) for key, value in original.items() if key in result
        }
        return ordered | {key: value for key, value in result.items() if key not in original}
    if isinstance(original, list) and isinstance(result, list):
        return [*map(_restore_order, original, result, strict=False), *result[len(original) :]]
    return original if isinstance(original, float) and original == result else result


def render(chart: cdk8s.Chart) -> list[tuple[str, Manifest]]:
    """Validate and synthesize a chart, including each `JsonPatch` and the constructs of other libraries.

    Your own objects do not have the fleet's labels, patches and images yet. To test what is deployed, use
    `final_objects`.

    Unlike `cdk8s.Testing.synth`, this function preserves key order, `None` and large integers.

    Returns:
        A `(component, manifest)` pair for each object. The component is the ID of the chart's direct child
        that contains the object.

    Raises:
        RenderError: A validation or a `JsonPatch` failed.

    Example:
        >>> [component for component, _ in render(RegionApp(region).dwcp)][0]
        'dwcp'
    """
    depth = chart.node.path.count("/") + 1
    return [
        (row.path.split("/")[depth], msgspec.json.decode(msgspec.json.encode(row.manifest)))
        for row in synthesize(chart)
    ]
