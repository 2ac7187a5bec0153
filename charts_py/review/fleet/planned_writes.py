"""Review the files that `novacron synth` is about to write, for its warnings."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from charts_py.contract.argocd.exclusions import exclusion
from charts_py.contract.finding import Finding, Severity, synth_warning
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.repository import ARGOCD, containing_layer_directory
from charts_py.generated_files.argocd_files import parse_deployed
from charts_py.generated_files.destination_files import read_argocd_files
from charts_py.generated_files.destinations import Destinations, Revision, is_destination_file
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.inputs.git import read_file
from charts_py.output.file_names import identity_of_file
from charts_py.output.write_plan import WritePlan
lazy from charts_py.review.fleet.files import review_files
lazy from charts_py.review.fleet.takeovers import LiveKey, live_keys
lazy from charts_py.review.model import Effect, Verdict

_REVIEWED_KINDS: Final = (
    "BackupStorageLocation",
    "ClusterRoleBinding",
    "CustomResourceDefinition",
    "Namespace",
    "PersistentVolumeClaim",
    "PriorityClass",
    "RoleBinding",
    "Schedule",
    "StatefulSet",
    "StorageClass",
)
"""The kinds for which a fleet change can be rejected by a cluster or can lose data. Reviewing all objects of
a large fleet would take longer than generating them.
"""


def change_warnings(root: Path, plans: Sequence[WritePlan]) -> list[Finding]:
    """Return a warning for each update that a cluster will reject, for ignored kinds and for endangered data.

    Data is endangered if it would be lost or become inaccessible.
    """
    if not _may_have_warnings(plans):
        return []

    destinations = _destinations(root, plans)
    files = [
        ChangedFile(path=f"{plan.output_dir}/{path}", old=read_file(root / plan.output_dir / path), new=new)
        for plan in plans
        for path, new in (
            *_files_to_review(plan, destinations).items(),
            *((path, None) for path in plan.delete),
        )
        if path.rpartition("/")[2].startswith(_REVIEWED_KINDS)
    ]
    ignored = list(_ignored_kind_warnings(plans, destinations))
    if all(file.old is None for file in files):
        return ignored  # New objects get no other warning here.
    verdicts = review_files(files, WorkingTree(root, _planned_contents(plans)), destinations)
    return ignored + list(_refusals_and_dangers([each for each in verdicts if each.old is not None]))


def _refusals_and_dangers(verdicts: Sequence[Verdict]) -> Iterator[Finding]:
    for verdict in verdicts:
        if verdict.effect is Effect.REFUSED:
            problem = f"{verdict.effect} ({verdict.detail}) in {join_truncated(verdict.locations, 3)}"
            yield replace(synth_warning(problem), object=verdict.object)
    for verdict in verdicts:
        for risk in verdict.risks:
            if risk.severity is Severity.DANGER:
                yield replace(risk, object=verdict.object, cluster=", ".join(verdict.locations))


def _may_have_warnings(plans: Sequence[WritePlan]) -> bool:
    """Return False if nothing changes, or if all output is new and has no ignored kind."""
    for plan in plans:
        if plan.update or plan.delete:
            return True

    created = {path.rpartition("/")[2] for plan in plans for path in plan.create}
    has_existing_files = any(len(plan.create) < len(plan.desired) for plan in plans)
    if created and has_existing_files:
        return True  # A new Application can move existing objects to another cluster.
    return any(map(exclusion, filter(None, map(identity_of_file, created))))


def _planned_contents(plans: Sequence[WritePlan]) -> dict[str, bytes | None]:
    contents: dict[str, bytes | None] = {}
    for plan in plans:
        for path in (*plan.create, *plan.update, *plan.delete):
            contents[f"{plan.output_dir}/{path}"] = plan.desired.get(path)
    return contents


def planned_objects(root: Path, plans: Sequence[WritePlan]) -> set[LiveKey]:
    """Return the objects that the generated Applications deliver after the plans are applied."""
    paths = (f"{plan.output_dir}/{path}" for plan in plans for path in plan.desired)
    return live_keys(paths, _destinations(root, plans).after.deployed)


def _ignored_kind_warnings(plans: Sequence[WritePlan], destinations: Destinations) -> Iterator[Finding]:
    """Yield a warning for each added or changed object of a kind that Argo CD does not apply."""
    written = (f"{plan.output_dir}/{path}" for plan in plans for path in (*plan.create, *plan.update))
    synced = filter(destinations.after.deployed.directory_of, written)
    for identity in sorted(set(filter(None, map(identity_of_file, synced)))):
        if excluded := exclusion(identity):
            yield replace(synth_warning(*excluded), object=identity)


def _files_to_review(plan: WritePlan, destinations: Destinations) -> Mapping[str, bytes]:
    """Return the files that a plan writes and the unchanged files of layers that move to another cluster."""
    unchanged = {}
    for path, text in plan.desired.items():
        directory = containing_layer_directory(f"{plan.output_dir}/{path}")
        if directory is not None and destinations.moves(directory):
            unchanged[path] = text
    return {**unchanged, **plan.create, **plan.update}


def _destinations(root: Path, plans: Sequence[WritePlan]) -> Destinations:
    """Return the cluster of each layer, as it is on disk and as it will be after the plans are applied."""
    before = read_argocd_files(root, is_destination_file)
    planned = next((plan for plan in plans if plan.output_dir == ARGOCD), None)
    after = before
    if planned is not None:
        paths = {f"{ARGOCD}/{path}": text for path, text in planned.desired.items()}
        after = {path: text for path, text in paths.items() if is_destination_file(path)}
    remaining = {
        containing_layer_directory(f"{plan.output_dir}/{path}") for plan in plans for path in plan.desired
    }
    with_deletions = {
        containing_layer_directory(f"{plan.output_dir}/{path}") for plan in plans for path in plan.delete
    }
    return Destinations(
        before=Revision(deployed=parse_deployed(before)),
        after=Revision(
            deployed=parse_deployed(after),
            empty_layers=frozenset(filter(None, with_deletions - remaining)),
        ),
    )
