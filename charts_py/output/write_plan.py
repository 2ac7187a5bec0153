"""Plan which files to create, update and delete in an output directory. No I/O.

An output directory is a region's directory under `generated/`, or `argocd/`. Its index file lists the files
that NovaCron generated and may therefore delete. A chart's directory has its own index for its files, so that
branches that change different charts never edit the same file.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal

from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import chart_directory
from charts_py.output.file_names import check_case


@dataclass(frozen=True, kw_only=True)
class OutputDirState:
    """The state of an output directory on disk. Paths are relative to it and use `/` as the separator."""

    output_dir: str
    contents: Mapping[str, bytes | None]
    """The content of every regular file except the index.

    The value is None if the file is executable, which NovaCron never generates. For a file in the index, the
    content shows whether the user has replaced it. For an unlisted file, the first line is enough.
    """
    index: bytes | None
    directories: frozenset[str] = frozenset()
    """Includes the output directory itself, as an empty string, if it exists."""
    special_files: Mapping[str, str] = field(default_factory=dict)
    """Entries that are neither files nor directories, with a description such as "a symbolic link"."""
    temporary: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Difference:
    """A path at which the files on disk differ from the generated manifests."""

    path: str
    """Relative to the directory that contains `generated/` and `argocd/`."""
    kind: Literal["missing", "changed", "left-over"]


@dataclass(frozen=True, kw_only=True)
class WritePlan:
    """The changes that bring an output directory to its desired state. Paths are relative to it."""

    output_dir: str
    desired: Mapping[str, bytes]
    create: Mapping[str, bytes]
    update: Mapping[str, bytes]
    delete: tuple[str, ...]
    foreign: tuple[str, ...]
    """Files that NovaCron did not generate. They are kept and reported to the user."""
    temporary: tuple[str, ...]
    """Temporary files that a killed run left behind. They are deleted."""
    empty_dirs: tuple[str, ...]
    """Directories that would become empty, deepest first. They are removed, as Git does not track them."""
    current_index: bytes | None
    interim_index: bytes | None
    """An index of both old and new files, or None if the current index already lists every new file.

    It is written before the first new file, so that every generated file is listed at all times.
    """
    final_index: bytes | None
    """None if the output directory is to be removed, in which case the index is deleted last."""

    @property
    def is_noop(self) -> bool:
        work = (self.create, self.update, self.delete, self.temporary, self.empty_dirs)
        return not any(work) and self.current_index == self.final_index

    @property
    def differences(self) -> tuple[Difference, ...]:
        """The out-of-date paths that `synth --check` lists, sorted."""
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
    """Return the plan that turns `state` into `desired` (content by relative path).

    An empty `desired` removes the output directory. An existing file with the desired content or NovaCron's
    header is adopted even if the index does not list it.

    Raises:
        UserError: The index is invalid, or a user's file, a directory, a symbolic link or a special file is
            in the way of a generated path, or the index omits an obsolete generated file. One message lists
            all such conflicts.
    """
    for path in desired:
        if not is_valid_path(path) or path == INDEX_NAME:
            raise ValueError(f"{path!r} is not a valid path for a generated file")
    check_case(desired)
    listed = listed_files(state.output_dir, state.index, state.contents)
    own_files, chart_indexes = _split_by_index(state.output_dir, desired)
    manifests, desired = desired, {**desired, **chart_indexes}
    owned = listed | {path for path in state.contents if _is_chart_index(state.output_dir, path)}
    conflicts = list(_conflicts(state, desired, owned))
    if conflicts:
        raise UserError("\n".join(sorted(conflicts)))

    on_disk = state.contents
    delete = tuple(
        sorted(
            path for path in owned if path not in desired and path in on_disk and is_generated(on_disk[path])
        )
    )
    foreign = on_disk.keys() - desired.keys() - set(delete) | set(state.special_files)
    create = {path: content for path, content in desired.items() if path not in on_disk}
    update = {
        path: content for path, content in desired.items() if path in on_disk and on_disk[path] != content
    }
    # While a chart's index changes, the main index lists the chart's files.
    unlisted = not create.keys() <= listed or any(map(is_index, (*update, *delete)))
    emptied = state.directories - _parent_dirs([*foreign, *desired])
    return WritePlan(
        output_dir=state.output_dir,
        desired=manifests,
        create=create,
        update=update,
        delete=delete,
        foreign=tuple(sorted(foreign)),
        temporary=state.temporary,
        empty_dirs=tuple(sorted(emptied, key=lambda path: (-path.count("/"), path))),
        current_index=state.index,
        interim_index=format_index(listed | manifests.keys()) if unlisted else None,
        final_index=format_index(own_files) if desired else None,
    )


def listed_files(
    output_dir: str, index: bytes | None, contents: Mapping[str, bytes | None]
) -> frozenset[str]:
    """Return the files that the main `index` lists, and those of the charts' indexes in `contents`."""
    listed = set(parse_index(index or b"", f"{output_dir}/{INDEX_NAME}"))
    for path, content in contents.items():
        if _is_chart_index(output_dir, path):
            directory = path.removesuffix(INDEX_NAME)
            listed.update(directory + name for name in parse_index(content or b"", f"{output_dir}/{path}"))
    return frozenset(listed)


def is_index(path: str) -> bool:
    return path.rpartition("/")[2] == INDEX_NAME


def _is_chart_index(output_dir: str, path: str) -> bool:
    return (
        is_index(path) and f"{chart_directory(f'{output_dir}/{path}')}/{INDEX_NAME}" == f"{output_dir}/{path}"
    )


def _split_by_index(output_dir: str, paths: Iterable[str]) -> tuple[list[str], dict[str, bytes]]:
    """Return the paths that the main index lists, and the content of each chart's index by its path."""
    by_directory: dict[str, list[str]] = {}
    for path in paths:
        directory = chart_directory(f"{output_dir}/{path}")
        prefix = "" if directory is None else f"{directory.removeprefix(f'{output_dir}/')}/"
        by_directory.setdefault(prefix, []).append(path.removeprefix(prefix))
    own_files = by_directory.pop("", [])
    return own_files, {prefix + INDEX_NAME: format_index(names) for prefix, names in by_directory.items()}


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
            if _has_header(state.contents[path]):
                continue  # a merge has taken the file from one side, and the index from the other
            yield (
                f"{state.output_dir}/{path}: was not generated by NovaCron (the index does not list it), "
                "but a generated file belongs here. Move or delete it."
            )
    for path in state.contents.keys() - desired.keys() - listed:
        if not is_index(path) and _has_header(state.contents[path]):
            yield (
                f"{state.output_dir}/{path}: has NovaCron's header, but is no longer generated and the index "
                "does not list it, as can happen in a merge. Delete it, or remove its first line to keep it."
            )
    for directory in _parent_dirs(desired):
        if directory in state.contents or directory in state.special_files:
            file_type = state.special_files.get(directory, "a file")
            yield (
                f"{state.output_dir}/{directory}: is {file_type}, but the generated manifests need "
                "a directory here. Remove it."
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
"""The committed list of generated files in an output directory. No other file is ever deleted.

The index has no hashes, so it stays the same when a file's content changes, and Git can merge two branches
that both add files. The name does not end in `.yaml`, so `kubectl apply -f DIRECTORY` and Argo CD do not read
it as a manifest.
"""

_HEADER = "# The files in this folder that novacron made and may delete. Made by novacron: do not edit.\n"
_CONFLICT_MARKER = re.compile(r"<{7}( |$)|={7}$|>{7}( |$)|\|{7}( |$)")
_PART = r"[A-Za-z0-9%_-][A-Za-z0-9%_.:@+-]*"
_PATH = re.compile(rf"{_PART}(/{_PART})*")


def format_index(paths: Iterable[str]) -> bytes:
    """Return the content of an index that lists `paths` (relative, with `/` separators) in sorted order."""
    lines = sorted(set(paths))
    for line in lines:
        if not is_valid_path(line):
            raise ValueError(f"{line!r} is not a valid relative path for a generated file")
    return (_HEADER + "".join(f"{line}\n" for line in lines)).encode()


def parse_index(content: bytes, file_name: str) -> frozenset[str]:
    """Return the paths in an index. `file_name` is used in error messages.

    Order and duplicates do not matter, so a union merge produces a valid index.

    Raises:
        UserError: A line is not a valid path for a generated file. Listed files may be deleted, so the parser
            never guesses.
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
"""Appears in the first line of every generated file, and has since the first release."""


def _has_header(content: bytes | None) -> bool:
    return GENERATED_MARKER in (content or b"").partition(b"\n")[0]


def is_generated(content: bytes | None) -> bool:
    """Return whether a file in the index is still generated, rather than replaced by a user's own file.

    An empty file counts as generated, because a power failure can leave one behind.
    """
    return not content or GENERATED_MARKER in content


def is_valid_path(path: str) -> bool:
    """Return whether `path` is relative, stays inside the output directory and has no hidden component."""
    return _PATH.fullmatch(path) is not None
