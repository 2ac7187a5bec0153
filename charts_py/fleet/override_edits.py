"""Plan and write the edits that set or remove the overrides of one layer."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource
from charts_py.fleet.edit import format_scalar, remove_value, set_values
from charts_py.fleet.override_files import OverrideFile, written_commits
from charts_py.fleet.write import check_edited, write_files
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import KeyPath


@dataclass(frozen=True, kw_only=True)
class OverrideEdit:
    file: str
    """The layer's override file, or the fleet file if only that one changes."""
    contents: Mapping[Path, bytes]
    """The new content of each changed file. A file without content is deleted."""
    environment: Environment
    """The environment after the edit."""

    def write(self) -> None:
        for path in self.contents:
            path.parent.mkdir(parents=True, exist_ok=True)
        write_files({path: content for path, content in self.contents.items() if content})
        for path, content in self.contents.items():
            if not content:
                path.unlink()


def plan_override_edit(
    root: Path, source: FleetSource, layer: str, commits: Mapping[str, str | None]
) -> OverrideEdit:
    """Return the edit that gives each region its commit, or no override for None.

    A changed override that is in the fleet file moves to the layer's file.
    """
    argocd = source.environment.argocd
    settings = argocd.layers.get(layer, LayerSettings())
    changed = {
        region: commit for region, commit in commits.items() if commit != settings.overrides.get(region)
    }
    file = OverrideFile(environment=source.environment.name, layer=layer)
    path, fleet_path = root / file.path, Path(source.source.file)

    contents = {}
    original = path.read_bytes() if path_checks.exists(path) else b""
    if (edited := _edited(original, path.as_posix(), changed)) != original:
        contents[path] = edited

    original = edited = fleet_path.read_bytes()
    for region in changed:
        # Each removal parses the whole fleet file, which rarely has an override.
        if source.root.find(file.fleet_key(region)):
            edited = remove_value(edited, source.source.file, file.fleet_key(region))
    if edited != original:
        check_edited(fleet_path, edited)
        contents[fleet_path] = edited

    overrides = {region: commit for region, commit in {**settings.overrides, **changed}.items() if commit}
    argocd = replace(argocd, layers={**argocd.layers, layer: replace(settings, overrides=overrides)})
    return OverrideEdit(
        file=next(iter(contents), path).as_posix(),
        contents=contents,
        environment=replace(source.environment, argocd=argocd),
    )


def _edited(data: bytes, file: str, commits: Mapping[str, str | None]) -> bytes:
    added = {region: commit for region, commit in commits.items() if commit}
    if not data:
        header = "# The commit that this layer runs in each region. `novacron override` edits this file.\n"
        entries = "".join(
            f"{format_scalar(name)}: {format_scalar(commit)}\n" for name, commit in added.items()
        )
        return (header + entries).encode() if entries else b""

    values: dict[KeyPath, str] = {(region,): commit for region, commit in added.items()}
    data = set_values(data, file, values)
    removed = commits.keys() - added.keys()
    if written_commits(read_yaml(data, file)).keys() <= removed:
        return b""
    for region in removed:
        data = remove_value(data, file, (region,))
    return data
