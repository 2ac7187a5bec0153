"""Reads what says which cluster gets what, and all of the parts that land elsewhere than before."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from charts_py.contract.repository import ARGOCD, GENERATED, folder_of_part
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.review.destinations import Landing, Side, hub_clusters, is_delivery, named_clusters, projects
from charts_py.review.git_tree import ChangedFile

_DELIVERY: Final = ("*/*/*.yaml", "*/*/*/*.yaml", "rollouts/*/*/*.jsonnet")

FleetFile = Callable[[str], bytes | None]
"""The content of a file of the folder `fleet`, by its name; None where it isn't there."""


def read_landing(root: Path, files: Iterable[ChangedFile], before: FleetFile, after: FleetFile) -> Landing:
    """Where the parts land before and after the change that `files` are."""
    files = list(files)
    new = delivery_files(root)
    old = {**new, **{file.path: file.old or b"" for file in files if is_delivery(file.path)}}
    clusters = hub_clusters(new)
    sides = [clusters if old == new else hub_clusters(old), clusters]
    # The projects only decide whether a removed object can be pruned, and they are slow to parse.
    allowed = projects(new) if any(file.new is None for file in files) else {}
    changed = {folder for file in files if (folder := folder_of_part(file.path)) is not None}
    environments = {folder.split("/")[1] for folder in changed}
    environments |= {each.name for each in (root / GENERATED).glob("*/")}
    named: tuple[dict[str, str], dict[str, str]] = ({}, {})
    for environment in environments:
        known = [any(folder.split("/")[1] == environment for folder in side) for side in sides]
        if all(known):
            continue
        texts = [side(f"{environment}.yaml") for side in (before, after)]
        if texts[0] == texts[1] and not any(known):
            continue  # nothing lands elsewhere, whatever the clusters are called
        found = named_clusters(environment, *(_fleet(text, environment) for text in texts))
        for listed, into, by_region in zip(known, named, found, strict=True):
            into |= {} if listed else by_region
    empty = frozenset(folder for folder in changed if not any((root / folder).rglob("*.yaml")))
    return Landing(
        before=Side(hub=sides[0], named=named[0]),
        after=Side(hub=sides[1], named=named[1], empty=empty, projects=allowed),
    )


def delivery_files(root: Path) -> dict[str, bytes]:
    """All files that `is_delivery` is true of, as they lie there."""
    found = (file for pattern in _DELIVERY for file in (root / ARGOCD).glob(pattern))
    named = ((file.relative_to(root).as_posix(), file) for file in found)
    return {path: file.read_bytes() for path, file in named if is_delivery(path)}


def with_moved(root: Path, files: Sequence[ChangedFile], landing: Landing) -> list[ChangedFile]:
    """The changed manifests, and those that stay as they are while their part lands in another cluster."""
    manifests = list(files)
    if (landing.before.hub, landing.before.named) == (landing.after.hub, landing.after.named):
        return manifests
    known = {file.path for file in files}
    for folder in sorted((root / GENERATED).glob("*/*/*/")):
        part = folder.relative_to(root).as_posix()
        if not folder.is_dir() or not landing.moves(part):
            continue
        for file in sorted(folder.rglob("*.yaml")):
            path = file.relative_to(root).as_posix()
            if path not in known:
                content = file.read_bytes()
                manifests.append(ChangedFile(path=path, old=content, new=content))
    return manifests


def _fleet(text: bytes | None, name: str) -> Mapping[str, Any]:
    """What people wrote; an empty mapping where nothing can be read."""
    root = read_yaml(text, name).root if text is not None else None
    return root.value if root is not None and isinstance(root.value, dict) else {}
