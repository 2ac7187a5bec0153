"""Implement `novacron schemas update`, which regenerates `schemas/` from its lock file."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.accessors import value_at
from charts_py.contract.program.user_error import UserError
from charts_py.output.atomic_write import replace_file
from charts_py.output.index import INDEX_NAME, format_index, parse_index
from charts_py.validation.schemas.compaction import compact_json, deduplicate
from charts_py.validation.schemas.releases import LOCK_FILE, Upstream, fetch, parse_crds, read_lock
from charts_py.validation.schemas.structural import GroupVersionKind, Schema, SchemaError, schemas_from_crd


@dataclass(frozen=True, kw_only=True)
class SchemaChanges:
    """The differences between `schemas/` and its lock file. Paths are sorted and relative to `schemas/`."""

    added: tuple[str, ...]
    changed: tuple[str, ...]
    removed: tuple[str, ...]
    total: int
    """The number of schemas that the lock file specifies."""

    def __bool__(self) -> bool:
        return bool(self.added or self.changed or self.removed)


def update(
    directory: Path,
    *,
    lock: Path | None = None,
    mirror: Path | None = None,
    check: bool = False,
    progress: Callable[[str], None] = lambda line: None,
) -> SchemaChanges:
    """Write the schemas that the lock file lists, and delete generated ones that it no longer lists.

    Schemas that users added are kept; the directory's index lists the generated ones. Nothing is written
    until every release has been fetched and translated. Each file is then replaced atomically.

    Args:
        directory: The schema directory.
        lock: A directory from which to copy the lock file if the schema directory has none.
        mirror: A directory from which to read the releases instead of downloading them.
        check: Only return the differences, and write nothing.
        progress: Called with one line for each release.

    Raises:
        UserError: The lock file or a release is unusable, or a user's schema would be overwritten.
    """
    lock_dir = directory if lock is None or (directory / LOCK_FILE).exists() else lock
    desired = _fetch_schemas(lock_dir, mirror, progress)
    generated = _read_index(directory)
    changes = _compare(directory, desired, generated)
    if check:
        return changes

    for name in changes.changed:
        if name not in generated:
            raise UserError(
                f"{directory / name} already exists and was not written by NovaCron. Move the file, or "
                f"remove its kind from {LOCK_FILE}."
            )

    if lock_dir != directory:
        replace_file(directory / LOCK_FILE, (lock_dir / LOCK_FILE).read_bytes())
    _apply(directory, desired, changes)
    return changes


def _fetch_schemas(lock_dir: Path, mirror: Path | None, progress: Callable[[str], None]) -> dict[str, bytes]:
    """Return the content of each schema that the lock file lists, by its relative path."""
    schemas = {}
    upstreams = read_lock(lock_dir)
    for number, upstream in enumerate(upstreams, 1):
        release = f"{upstream.project} {upstream.release}"
        progress(f"[{number}/{len(upstreams)}] {release}: {len(upstream.kinds)} kinds")
        for gvk, schema in release_schemas(upstream, fetch(upstream, mirror)).items():
            schemas[gvk.schema_path] = compact_json(deduplicate(schema)).encode()
    return schemas


def _read_index(directory: Path) -> frozenset[str]:
    index = directory / INDEX_NAME
    return parse_index(index.read_bytes(), index.as_posix()) if index.is_file() else frozenset()


def _compare(directory: Path, desired: Mapping[str, bytes], generated: frozenset[str]) -> SchemaChanges:
    on_disk = {path.relative_to(directory).as_posix() for path in directory.glob("*/*.json")}
    changed = [name for name in desired.keys() & on_disk if (directory / name).read_bytes() != desired[name]]
    return SchemaChanges(
        added=tuple(sorted(desired.keys() - on_disk)),
        changed=tuple(sorted(changed)),
        removed=tuple(sorted((on_disk & generated) - desired.keys())),
        total=len(desired),
    )


def _apply(directory: Path, desired: Mapping[str, bytes], changes: SchemaChanges) -> None:
    for name in (*changes.added, *changes.changed):
        replace_file(directory / name, desired[name])
    replace_file(directory / INDEX_NAME, format_index(desired))

    for name in changes.removed:
        path = directory / name
        path.unlink()
        if not any(path.parent.iterdir()):
            path.parent.rmdir()


def release_schemas(upstream: Upstream, content: bytes) -> dict[GroupVersionKind, Schema]:
    """Return the schemas of the kinds that the lock file lists for `upstream`, from the release's content."""
    locked = [GroupVersionKind.parse(kind) for kind in upstream.kinds]
    kinds = {(gvk.group, gvk.kind) for gvk in locked}
    schemas: dict[GroupVersionKind, Schema] = {}
    crd_names: list[str] = []
    for crd in parse_crds(content, project=upstream.project):
        identity = value_at(crd, "spec", "group"), value_at(crd, "spec", "names", "kind")
        crd_names.append(f"{identity[1]}.{identity[0]}")
        if identity in kinds:
            try:
                schemas.update(schemas_from_crd(crd))
            except SchemaError as error:
                raise UserError(f"{upstream.project} {upstream.release}: {error}") from error
    absent = [str(gvk) for gvk in locked if gvk not in schemas]
    if absent:
        served = ", ".join(sorted(map(str, schemas)))
        hint = f"; the listed kinds are served as {served}" if served else ""
        raise UserError(
            f"{upstream.project} {upstream.release} does not serve {', '.join(absent)}; its CRDs are "
            f"{', '.join(sorted(crd_names)) or 'none'}{hint}"
        )
    return {gvk: schemas[gvk] for gvk in locked}
