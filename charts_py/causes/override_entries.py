"""Find the entries that a change edits in `fleet/overrides/`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.finding import Cause, cause_at
from charts_py.contract.repository import layer_directory
from charts_py.fleet.override_files import OverrideFile, written_commits
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.git import file_at, read_file


@dataclass(frozen=True, kw_only=True)
class EditedEntry:
    file: OverrideFile
    region: str
    commit: str | None
    """None if the change removes the entry."""
    cause: Cause

    @property
    def directory(self) -> str:
        return layer_directory(self.file.environment, self.region, self.file.layer)


def edited_entries(root: Path, base: str, paths: Iterable[str]) -> Iterator[EditedEntry]:
    for file in filter(None, map(OverrideFile.at, sorted(paths))):
        name = (root / file.path).as_posix()
        old = read_yaml(file_at(root, base, file.path) or b"", name)
        new = read_yaml(read_file(root / file.path) or b"", name)
        before, after = written_commits(old), written_commits(new)

        for region in before | after:
            node = new.root if region in after else old.root
            if node is not None and before.get(region) != after.get(region):
                key = region if region in after else f"{region} (removed)"
                cause = cause_at(name, node.mark_of((region,)), key)
                yield EditedEntry(file=file, region=region, commit=after.get(region), cause=cause)
