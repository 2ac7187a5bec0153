"""Plan which files to create, update and delete in an output directory. No I/O.

An output directory is a region's directory under `generated/`, or `argocd/`. NovaCron replaces and
deletes only the files that it generated there.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Literal

from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import chart_directory
from charts_py.output.file_names import check_case
from charts_py.output.index import INDEX_NAME, OUTPUT_DIR_INDEX, is_index, is_valid_path, parse_index
from charts_py.output.ownership import has_header, identifies_itself, is_generated


@dataclass(frozen=True, kw_only=True)
class OutputDirState:
    """The state of an output directory on disk. Paths are relative to it and use `/` as the separator."""

    output_dir: str
    contents: Mapping[str, bytes | None]
    """The content of every regular file except the index.

    The value is None for a generated file that has become executable. For a user's file that is not in the
    way of a generated one, the first line is enough.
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


def plan_output_dir(
    state: OutputDirState, desired: Mapping[str, bytes], replaceable: Collection[str] = ()
) -> WritePlan:
    """Return the plan that turns `state` into `desired` (content by relative path).

    An empty `desired` removes the output directory. The files in `replaceable` are known to be generated, so
    they are updated even if an edit has removed their header.

    Raises:
        UserError: The index is invalid, or a user's file, a directory, a symbolic link or a special file is
            in the way of a generated path, or the directory has a copy of a generated file. One message lists
            all such conflicts.
    """
    for path in desired:
        if not is_valid_path(path):
            raise ValueError(f"{path!r} is not a valid path for a generated file")
    check_case(desired)

    on_disk = state.contents
    create = {path: content for path, content in desired.items() if path not in on_disk}
    update = {path: content for path, content in desired.items() if on_disk.get(path, content) != content}

    listed = listed_files(state.output_dir, state.index, on_disk)
    unwanted = on_disk.keys() - desired.keys()
    delete = {path for path in unwanted if _is_own_file(state, path, listed)}
    kept = unwanted - delete

    conflicts = [
        *_file_type_conflicts(state, desired),
        *_user_files_in_the_way(state, update.keys() - listed - set(replaceable)),
        *_copies_of_generated_files(state, kept),
    ]
    if conflicts:
        raise UserError("\n".join(sorted(conflicts)))

    foreign = kept | state.special_files.keys()
    emptied = state.directories - _parent_dirs([*foreign, *desired])
    return WritePlan(
        output_dir=state.output_dir,
        desired=desired,
        create=create,
        update=update,
        # An old index is deleted after its files, so that a killed run can be completed.
        delete=tuple(sorted(delete, key=lambda path: (is_index(path), path))),
        foreign=tuple(sorted(foreign)),
        temporary=state.temporary,
        empty_dirs=tuple(sorted(emptied, key=lambda path: (-path.count("/"), path))),
        current_index=state.index,
        final_index=OUTPUT_DIR_INDEX if desired else None,
    )


def _is_own_file(state: OutputDirState, path: str, listed: Collection[str]) -> bool:
    content = state.contents[path]
    if path in listed or _is_chart_index(state.output_dir, path):
        return is_generated(content)
    return identifies_itself(f"{state.output_dir}/{path}", content)


def listed_files(
    output_dir: str, index: bytes | None, contents: Mapping[str, bytes | None]
) -> frozenset[str]:
    """Return the files that an earlier release listed in `index`, or in a chart's index in `contents`."""
    listed = set(parse_index(index or b"", f"{output_dir}/{INDEX_NAME}"))
    for path, content in contents.items():
        if _is_chart_index(output_dir, path):
            directory = path.removesuffix(INDEX_NAME)
            listed.update(directory + name for name in parse_index(content or b"", f"{output_dir}/{path}"))
    return frozenset(listed)


def _is_chart_index(output_dir: str, path: str) -> bool:
    return (
        is_index(path) and f"{chart_directory(f'{output_dir}/{path}')}/{INDEX_NAME}" == f"{output_dir}/{path}"
    )


def _user_files_in_the_way(state: OutputDirState, paths: Iterable[str]) -> Iterator[str]:
    for path in paths:
        if not is_generated(state.contents[path]):
            yield (
                f"{state.output_dir}/{path}: was not generated by NovaCron (it lacks the header), "
                "but a generated file belongs here. Move or delete it."
            )


def _copies_of_generated_files(state: OutputDirState, paths: Iterable[str]) -> Iterator[str]:
    for path in paths:
        if not is_index(path) and has_header(state.contents[path]):
            yield (
                f"{state.output_dir}/{path}: has NovaCron's header, but is not generated under this name. It "
                "may be a copy, or left by a merge. Delete it, or remove its first line to keep it."
            )


def _file_type_conflicts(state: OutputDirState, desired: Collection[str]) -> Iterator[str]:
    for path in (*desired, INDEX_NAME):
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
