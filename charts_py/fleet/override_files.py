"""Read the overrides in `fleet/overrides/LAYER/ENVIRONMENT.yaml`, whose entries are `REGION: COMMIT`.

Each layer has its own file, so that the overrides of two teams merge. The entries join those of the fleet
key `argocd.layers.LAYER.overrides`, so other code reads both from the environment.
Each entry has the form `REGION: COMMIT`, and a region cannot be in both places.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.repository import OVERRIDES
from charts_py.contract.settings.delivery import LayerSettings
from charts_py.fleet.check import FleetSource
from charts_py.fleet.layer_rules import override_message
from charts_py.fleet.manifest_directory import list_directory
from charts_py.fleet.problem import file_problem
from charts_py.fleet.shared_file import environment_files
from charts_py.fleet.suggestions import closest_match
from charts_py.fleet.yaml_reader import MAX_FILE_BYTES, YamlDocument, read_yaml

OVERRIDES_DIR: Final = Path(OVERRIDES).name


@dataclass(frozen=True, kw_only=True)
class OverrideFile:
    """The file with the overrides of one layer in one environment. It does not have to exist."""

    environment: str
    layer: str

    @classmethod
    def at(cls, path: str) -> OverrideFile | None:
        """Return the file with this path in the repository, or None for any other path."""
        layer, _, name = path.removeprefix(f"{OVERRIDES}/").rpartition("/")
        file = cls(environment=name.removesuffix(".yaml"), layer=layer)
        return file if file.path == path else None

    @property
    def path(self) -> str:
        return f"{OVERRIDES}/{self.layer}/{self.environment}.yaml"

    def fleet_key(self, region: str) -> tuple[str, ...]:
        """Return the key of the fleet file that is equivalent to a region's entry."""
        return ("argocd", "layers", self.layer, "overrides", region)


def written_commits(document: YamlDocument) -> dict[str, str]:
    """Return the commit of each region in an override file, without validation."""
    if document.root is None or not isinstance(document.root.value, dict):
        return {}
    # An unquoted hash can look like a number.
    return {str(key): entry.node.raw or str(entry.node.value) for key, entry in document.root.entries.items()}


def override_problem(source: FleetSource, layer: str, region: str, message: str) -> Finding:
    """Return a problem at the line that sets an override, in either of its two possible files."""
    document = source.override_documents.get(layer)
    if document and document.root and region in document.root.entries:
        return document.source.problem(document.root.mark_of((region,)), (region,), message)
    file = OverrideFile(environment=source.environment.name, layer=layer)
    return source.problem(file.fleet_key(region), message)


def attach_overrides(
    fleet: Path, sources: Sequence[FleetSource], problems: list[Finding]
) -> list[FleetSource]:
    """Return the sources with the overrides of their files, and append every error to `problems`."""
    directory = fleet / OVERRIDES_DIR
    by_name = {source.environment.name: source for source in sources}
    file_names = tuple(path.name for path in environment_files(fleet))

    for path in _yaml_files(directory, problems) if path_checks.is_dir(directory) else ():
        if path.parent == directory or path.name not in file_names:
            message = f"this file would be ignored; overrides belong in {OVERRIDES}/LAYER/ENVIRONMENT.yaml"
            nearest = None if path.name in file_names else closest_match(path.name, file_names)
            problems.append(file_problem(path, message, allowed=file_names, nearest=nearest))
        elif path.stem in by_name and (document := _read(path, problems)):
            layer = path.parent.relative_to(directory).as_posix()
            by_name[path.stem] = _with_overrides(by_name[path.stem], layer, document, problems)
    return list(by_name.values())


def _yaml_files(directory: Path, problems: list[Finding]) -> Iterator[Path]:
    for entry in list_directory(directory, problems):
        if entry.suffix.lower() in (".yaml", ".yml"):
            yield entry
        elif path_checks.is_dir(entry) and path_checks.is_symlink(entry):
            problems.append(file_problem(entry, "a layer's directory cannot be a symlink; copy its files"))
        elif path_checks.is_dir(entry):
            yield from _yaml_files(entry, problems)


def _read(path: Path, problems: list[Finding]) -> YamlDocument | None:
    if not path_checks.is_file(path):
        problems.append(file_problem(path, "not a regular file"))
        return None
    try:
        with path.open("rb") as stream:
            return read_yaml(stream.read(MAX_FILE_BYTES + 1), path.as_posix())
    except OSError as error:
        problems.append(file_problem(path, f"cannot read the file: {error.strerror}"))
        return None


def _with_overrides(
    source: FleetSource, layer: str, document: YamlDocument, problems: list[Finding]
) -> FleetSource:
    """Return the source with the entries of one override file, and append every error to `problems`."""
    commits = written_commits(document)
    lines = document.source.lines
    is_blank = bool(lines) and all(line.strip()[:1] in ("", "#") for line in lines)
    if document.problems and not is_blank:
        problems += document.problems
        return source
    if not commits and document.root and document.root.value:
        problems.append(
            document.source.problem(document.root.mark, (), "expected entries of the form REGION: COMMIT")
        )
        return source
    if not commits:
        message = "the file lists no override; add an entry of the form REGION: COMMIT, or delete the file"
        problems.append(file_problem(document.source.file, message))
        return source

    source = replace(source, override_documents={**source.override_documents, layer: document})
    argocd = source.environment.argocd
    settings = argocd.layers.get(layer, LayerSettings())
    overrides = dict(settings.overrides)
    for region, commit in commits.items():
        if argocd.mode == "none":
            message = "an override needs Argo CD; set argocd.mode, or delete this file"
        elif region in overrides:
            message = f"argocd.layers in {source.source.file} also has this override; remove one of the two"
        else:
            message = override_message(source.root.value, layer, region, commit)

        if message:
            problems.append(override_problem(source, layer, region, message))
        else:
            overrides[region] = commit

    if not overrides:
        return source
    argocd = replace(argocd, layers={**argocd.layers, layer: replace(settings, overrides=overrides)})
    return replace(source, environment=replace(source.environment, argocd=argocd))
