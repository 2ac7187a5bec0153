"""Decides what publishing a unit has to do, before any file is touched."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal

from charts_py.contract.program.user_error import UserError
from charts_py.tree.file_names import check_case


@dataclass(frozen=True, kw_only=True)
class OutputDirState:
    """A unit as it is on disk. Paths are relative to the unit, with `/` between parts."""

    output_dir: str
    contents: Mapping[str, bytes | None]
    """Every regular file except the index. None for a file whose content doesn't matter, and for an
    executable one, which is never ours. Of listed files the content says whether they still are ours."""
    index: bytes | None
    directories: frozenset[str] = frozenset()
    """Also the unit itself, as "", if it exists."""
    special_files: Mapping[str, str] = field(default_factory=dict)
    """What is neither file nor folder, such as a link, with the word for it."""
    temporary: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Difference:
    """One path on which the disk and the fleet disagree."""

    path: str
    """Relative to the root of the published tree."""
    kind: Literal["missing", "changed", "left-over"]


@dataclass(frozen=True, kw_only=True)
class WritePlan:
    """The steps that make a unit what it should be. Paths are relative to the unit."""

    output_dir: str
    desired: Mapping[str, bytes]
    create: Mapping[str, bytes]
    update: Mapping[str, bytes]
    delete: tuple[str, ...]
    foreign: tuple[str, ...]
    """What lies there without being ours: kept, and worth telling the user."""
    temporary: tuple[str, ...]
    """Left by a killed run; removed."""
    empty_dirs: tuple[str, ...]
    """Folders that nothing would be left in, deepest first; removed, as Git has no empty folders."""
    current_index: bytes | None
    interim_index: bytes | None
    """The names of old and new files. It is written before the first new file, so that every file of ours is
    listed at any moment. None where the index needn't change before."""
    final_index: bytes | None
    """None where the unit is to vanish: then the index is deleted last."""

    @property
    def is_noop(self) -> bool:
        work = (self.create, self.update, self.delete, self.temporary, self.empty_dirs)
        return not any(work) and self.current_index == self.final_index

    @property
    def differences(self) -> tuple[Difference, ...]:
        """What `synth --check` lists: committed paths that are not what the fleet says, sorted."""
        kinds: dict[str, Literal["missing", "changed", "left-over"]] = {
            **dict.fromkeys(self.create, "missing"),
            **dict.fromkeys(self.update, "changed"),
            **dict.fromkeys(self.delete, "left-over"),
        }
        if self.current_index != self.final_index:
            kinds[INDEX_NAME] = "left-over" if self.final_index is None else "changed"
            if self.current_index is None:
                kinds[INDEX_NAME] = "missing"
        return tuple(Difference(path=f"{self.output_dir}/{path}", kind=kinds[path]) for path in sorted(kinds))


def plan_output_dir(state: OutputDirState, desired: Mapping[str, bytes]) -> WritePlan:
    """The way from `state` to `desired` (path in the unit -> content; empty: the unit is to vanish).

    A file that is there with the right content is adopted even if no index lists it. Raises UserError for
    an index that can't be read, and, with all obstacles in one text, when a foreign file, a folder, a link or
    a special file is where one of ours has to be.
    """
    for path in desired:
        if not is_valid_path(path) or path == INDEX_NAME:
            raise ValueError(f"{path!r} is not a valid path for a generated file")
    check_case(desired)
    listed = (
        frozenset() if state.index is None else parse_index(state.index, f"{state.output_dir}/{INDEX_NAME}")
    )
    conflicts = list(_conflicts(state, desired, listed))
    if conflicts:
        raise UserError("\n".join(sorted(conflicts)))

    on_disk = state.contents
    delete = tuple(
        sorted(
            path for path in listed if path not in desired and path in on_disk and is_generated(on_disk[path])
        )
    )
    foreign = on_disk.keys() - desired.keys() - set(delete) | set(state.special_files)
    create = {path: content for path, content in desired.items() if path not in on_disk}
    unlisted = not create.keys() <= listed
    emptied = state.directories - _parent_dirs([*foreign, *desired])
    return WritePlan(
        output_dir=state.output_dir,
        desired=desired,
        create=create,
        update={p: content for p, content in desired.items() if p in on_disk and on_disk[p] != content},
        delete=delete,
        foreign=tuple(sorted(foreign)),
        temporary=state.temporary,
        empty_dirs=tuple(sorted(emptied, key=lambda path: (-path.count("/"), path))),
        current_index=state.index,
        interim_index=format_index(listed | desired.keys()) if unlisted else None,
        final_index=format_index(desired) if desired else None,
    )


def _conflicts(state: OutputDirState, desired: Mapping[str, bytes], listed: frozenset[str]) -> Iterator[str]:
    for path, content in (*desired.items(), (INDEX_NAME, state.index)):
        if path in state.special_files:
            yield (
                f"{state.output_dir}/{path}: is {state.special_files[path]}, "
                "but a generated file belongs here. Remove it."
            )
        elif path in state.directories:
            yield (
                f"{state.output_dir}/{path}: is a directory, but a generated file belongs here. "
                "Move or delete it."
            )
        elif path in state.contents and path not in listed and state.contents[path] != content:
            yield (
                f"{state.output_dir}/{path}: was not generated by NovaCron (the index does not list it), "
                "but a "
                "generated file belongs here. Move or delete it."
            )
    for directory in _parent_dirs(desired):
        if directory in state.contents or directory in state.special_files:
            file_type = state.special_files.get(directory, "a file")
            yield (
                f"{state.output_dir}/{directory}: is {file_type}, but the generated manifests need "
                "a directory here. "
                "Remove it."
            )


def _parent_dirs(paths: Iterable[str]) -> set[str]:
    directories = set()
    for path in paths:
        directories.add("")
        end = path.rfind("/")
        while end != -1 and path[:end] not in directories:
            directories.add(path[:end])
            end = path.rfind("/", 0, end)
    return directories


INDEX_NAME = ".novacron-index"
"""A committed list of our files in a unit (a region's folder, or `argocd`). No other file is ever deleted. It
holds no hashes, so that a changed file doesn't change it, and Git can merge two branches that both add files.

Without `.yaml`, so that `kubectl apply -f FOLDER` and Argo CD don't take the index for a manifest."""

_HEADER = "# The files in this folder that novacron made and may delete. Made by novacron: do not edit.\n"
_CONFLICT_MARKER = re.compile(r"<{7}( |$)|={7}$|>{7}( |$)|\|{7}( |$)")
_PART = r"[A-Za-z0-9%_-][A-Za-z0-9%_.:@+-]*"
_PATH = re.compile(rf"{_PART}(/{_PART})*")


def format_index(paths: Iterable[str]) -> bytes:
    """The list of `paths` (relative to the unit, `/` between parts) as bytes, sorted."""
    lines = sorted(set(paths))
    for line in lines:
        if not is_valid_path(line):
            raise ValueError(f"{line!r} is not a valid relative path for a generated file")
    return (_HEADER + "".join(f"{line}\n" for line in lines)).encode()


def parse_index(content: bytes, file_name: str) -> frozenset[str]:
    """The paths in `content`; `where` is the file's name in errors.

    Order and repetition don't matter, so that a union merge is a good index. Raises UserError for
    a line that could not be ours: what is listed may be deleted, so nothing is guessed.
    """
    paths = set()
    for number, raw in enumerate(content.split(b"\n"), start=1):
        line = raw.removesuffix(b"\r").decode("utf-8", "backslashreplace")
        if not line or line.startswith("#"):
            continue
        if _CONFLICT_MARKER.match(line):
            raise UserError(
                f"{file_name}:{number}: the index contains a merge conflict. Keep the lines of both sides, "
                "remove the three conflict markers, and run the command again."
            )
        if not is_valid_path(line):
            raise UserError(
                f"{file_name}:{number}: {line!r} is not a valid path for a generated file: it must be "
                "relative, inside this directory and not hidden. Restore the index with `git checkout -- "
                f"{file_name}`."
            )
        paths.add(line)
    return frozenset(paths)


GENERATED_MARKER: Final = b"Made by novacron"
"""In the first line of all that is published, since the first release."""


def is_generated(content: bytes | None) -> bool:
    """Whether a listed file is still what novacron made. People may have put one of their own in its place.

    An empty file is what a power cut left of ours.
    """
    return not content or GENERATED_MARKER in content


def is_valid_path(path: str) -> bool:
    """Whether `path` could be a published file: relative, inside the unit, no part hidden."""
    return _PATH.fullmatch(path) is not None
