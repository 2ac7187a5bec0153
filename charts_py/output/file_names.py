"""Derive a unique file name for each object, so that no manifest overwrites another."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache
from urllib.parse import quote, unquote

from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.patterns import KIND

MAX_NAME_BYTES = 255
"""The file name limit of ext4, XFS, APFS and NTFS."""

_KIND = re.compile(KIND)
_SUFFIX = ".yaml"


class PlacementError(UserError):
    """The object at `index` cannot be assigned a file."""

    def __init__(self, message: str, index: int) -> None:
        super().__init__(message)
        self.index = index


@lru_cache(maxsize=1 << 12)
def file_name(identity: ObjectId) -> str:
    """Return `<Kind>.<group>_<namespace>_<name>.yaml`, omitting an empty group or namespace.

    Bytes other than letters, digits, `.` and `-` are encoded as `%XX`. For example, RBAC names may contain
    `:`.
    """
    if not _KIND.fullmatch(identity.kind):
        raise UserError(
            f"{identity}: kind {identity.kind!r} must start with a letter and contain only letters and digits"
        )
    if not identity.name:
        raise UserError(f"{identity}: the object has no name")
    kind = qualified_kind(identity)
    parts = (kind, identity.namespace, identity.name) if identity.namespace else (kind, identity.name)
    name = "_".join(map(_encode, parts)) + _SUFFIX
    if len(name) > MAX_NAME_BYTES:
        raise UserError(
            f"{identity}: its file name would have {len(name)} bytes, but the limit is {MAX_NAME_BYTES}"
        )
    return name


def identity_of_file(path: str) -> ObjectId | None:
    """Return the object that a `file_name`, or a Jsonnet file named like it, stands for. Otherwise None."""
    stem, _, suffix = path.rpartition("/")[2].rpartition(".")
    kind_and_group, *parts = map(unquote, stem.split("_"))
    kind, _, group = kind_and_group.partition(".")
    if suffix not in ("yaml", "jsonnet") or len(parts) not in (1, 2) or not _KIND.fullmatch(kind):
        return None
    return ObjectId(group=group, kind=kind, namespace="".join(parts[:-1]), name=parts[-1])


def directory_name(construct_id: str) -> str:
    """Return the directory for a chart. Unsafe bytes are written as `%XX`, and it is never hidden."""
    name = _encode(construct_id)
    return f"%2E{name[1:]}" if name.startswith(".") else name


def assign_paths(objects: Iterable[tuple[str, Manifest]]) -> dict[str, Manifest]:
    """Return the manifests by file path, given pairs of relative POSIX directory and manifest.

    Raises:
        UserError: Two objects would share a file. Either one directory has the same identity twice, or two
            paths differ only in case, which makes them the same file on macOS and Windows.
    """
    by_path: dict[str, Manifest] = {}
    for index, (directory, manifest) in enumerate(objects):
        identity = ObjectId.of(manifest)
        try:
            path = f"{directory}/{file_name(identity)}"
        except UserError as error:
            raise PlacementError(str(error), index) from error
        if path in by_path:
            raise PlacementError(f"{directory}: {identity} is defined twice; rename one of the two", index)
        by_path[path] = manifest
    check_case(by_path)
    return by_path


def check_case(paths: Iterable[str]) -> None:
    """Raise UserError if the paths of two files or directories differ only in case."""
    by_casefold: dict[str, str] = {}
    for path in paths:
        end = len(path)
        while end != -1:
            part = path[:end]
            folded = part.casefold()
            if by_casefold.get(folded) == part:
                break  # An earlier path has checked this directory and its parents.
            first = by_casefold.setdefault(folded, part)
            if first != part:
                raise UserError(
                    f"{part} and {first} differ only in case, so they are the same file on macOS and "
                    "Windows. Rename one of them."
                )
            end = path.rfind("/", 0, end)


def _encode(text: str) -> str:
    return quote(text, safe="").replace("_", "%5F").replace("~", "%7E")
