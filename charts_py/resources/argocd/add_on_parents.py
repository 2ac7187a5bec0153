"""Give the add-ons of an environment with freezes their own parent Application.

A denial fails the whole sync of a parent. Under the shared root Application, a frozen add-on would therefore
keep every later sync wave from the other environments.

The root keeps skipped copies of the add-ons' Applications until `--forget-removed`.

The Applications stay in `argocd/rollouts/ENVIRONMENT/add-ons/` after the last freeze. Without these files,
synth moves the add-ons back to the root Application. Argo CD then deletes the parent with its Applications,
and leaves the add-ons running.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from charts_py.contract import labels, names
from charts_py.contract.argocd import freezes
from charts_py.contract.argocd.application import RESOURCES_FINALIZER
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd import handover, records, rollout
from charts_py.resources.argocd.applications import SYNC_POLICY
from charts_py.resources.argocd.comparison import SERVER_SIDE_DIFF
from charts_py.resources.argocd.deployed import ADOPTED, Deployed
from charts_py.resources.argocd.projects import (
    Destination,
    argocd_object,
    git_source,
    project_file,
    rollout_project,
)

_Files = dict[str, list[Manifest]]


def with_parents(
    files: Mapping[str, list[Manifest]],
    directory: str,
    environments: Sequence[Environment],
    deployed: Deployed,
) -> _Files:
    """Return the files of a hub, with such add-ons moved out of the root Application's `directory`."""
    result = dict(files)
    has_records = any(each.argocd.freezes for each in environments if _add_on_files(files, directory, each))
    for environment in environments:
        paths = _add_on_files(files, directory, environment)
        # A parent stays after the last freeze, because deleting it would delete the add-ons' Applications.
        if not paths or not (environment.argocd.freezes or deployed.has_add_on_parent(environment.name)):
            continue

        own_directory = rollout.directory(environment.name, names.ADD_ONS)
        result[f"{directory}/{environment.name}.yaml"] = [_parent(environment, own_directory)]
        argocd = environment.argocd
        result |= project_file(
            directory, argocd, rollout_project(names.ADD_ONS, argocd, has_records=has_records)
        )
        if argocd.freezes:
            # A region's name cannot contain `_`.
            result[f"{own_directory}/_record.yaml"] = [_record(environment)]
        for path in paths:
            applications = result.pop(path)
            result[f"{own_directory}/{path.rpartition('/')[2]}"] = applications
            if copies := _hand_over(applications, deployed):
                result[path] = copies
            for application in applications:
                application["metadata"]["annotations"] |= freezes.to_annotations(argocd.freezes)
    return result


def _add_on_files(files: Mapping[str, list[Manifest]], directory: str, environment: Environment) -> list[str]:
    return [path for path in files if path.startswith(f"{directory}/{environment.name}/")]


def _record(environment: Environment) -> Manifest:
    own_labels = {labels.ENVIRONMENT: environment.name, labels.PART: names.ADD_ONS}
    return records.plain_record(
        environment.argocd, names.add_ons_application(environment.name), 0, own_labels
    )


def _hand_over(applications: Sequence[Manifest], deployed: Deployed) -> list[Manifest]:
    """Mark the Applications that the root Application has created, and return its skipped copies of them."""
    copies = []
    for application in applications:
        earlier = deployed.add_ons.get(application["metadata"]["name"])
        if earlier and ADOPTED in earlier.rollout_handovers:
            copies.append(handover.skipped_copy(application))
            application["metadata"]["annotations"][labels.HANDOVER] = ADOPTED
    return copies


def _parent(environment: Environment, directory: str) -> Manifest:
    argocd = environment.argocd
    spec = {
        "project": argocd.project or names.rollout_project(names.ADD_ONS),
        "source": git_source(argocd, argocd.path(f"{ARGOCD}/{directory}"), {"recurse": True}),
        "destination": Destination.of_applications(argocd).manifest(argocd.namespace),
        "syncPolicy": SYNC_POLICY,
    }
    parent = argocd_object(
        argocd,
        "Application",
        names.add_ons_application(environment.name),
        spec,
        labels={labels.ENVIRONMENT: environment.name, labels.PART: names.ADD_ONS},
        annotations={**SERVER_SIDE_DIFF, labels.AWAITED: "false"},
    )
    # Deletion cascades to the add-ons' Applications. Those have no finalizer, so the add-ons stay.
    parent["metadata"]["finalizers"] = [RESOURCES_FINALIZER]
    return parent
