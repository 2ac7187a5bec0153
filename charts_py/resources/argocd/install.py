"""Build the files that an administrator applies to each Argo CD: health checks and admission policies."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, Literal

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.environment import Environment
from charts_py.resources.admission import match_writes, validating_policy
from charts_py.resources.argocd.projects import API_VERSION, COMPONENT

SETTINGS_FILE: Final = "install/argocd-cm.yaml"
"""The path, relative to `argocd/`, of the file that is applied once to each Argo CD installation."""


GUARD_FILE: Final = "install/one-fleet.yaml"
"""The path, relative to `argocd/`, of the single-fleet policy. It is applied together with the settings."""

CONFIRMATIONS_FILE: Final = "install/confirmations.yaml"

SYNCS_FILE: Final = "install/syncs.yaml"

ORDER_FILE: Final = "install/region-order.yaml"

FREEZES_FILE: Final = "install/freezes.yaml"

RECORDS_FILE: Final = "install/rollout-records.yaml"
"""kubectl applies a directory in alphabetical order, and this file must follow the two above."""

# These two are YAML, but not manifests. kubectl skips them because of their extensions.
HELM_VALUES_FILE: Final = "install/helm.values"
OPERATOR_PATCH_FILE: Final = "install/operator.patch"


def with_shared_settings(environments: Sequence[Environment]) -> list[Environment]:
    """Give all environments the same settings for the files in `install/`, which they share.

    Raises:
        UserError: Two environments contradict each other.
    """
    declared = []
    of_regions = []
    policies = {}
    checks = {}
    for environment in environments:
        argocd = environment.argocd
        if argocd.mode == "none":
            continue
        if argocd.kubernetes:
            declared.append(argocd.kubernetes)
        of_regions += [region.kubernetes for region in environment.regions]
        policies[argocd.admission_policies] = environment.name
        if argocd.custom_health_check:
            checks[argocd.custom_health_check] = environment.name

    _refuse_different_values("admissionPolicies", policies.values())
    _refuse_different_values("customHealthCheck", checks.values())
    oldest = min(declared or of_regions, default=None)
    check = next(iter(checks), None)
    return [
        replace(each, argocd=replace(each.argocd, kubernetes=oldest, custom_health_check=check))
        for each in environments
    ]


def _refuse_different_values(key: str, environment_per_value: Collection[str]) -> None:
    if len(environment_per_value) > 1:
        raise UserError(
            f"argocd.{key} differs between {' and '.join(environment_per_value)}, which share the files in "
            "argocd/install/; use the same value in each fleet file"
        )


def single_fleet_policy(namespace: str, layers: Sequence[str]) -> list[Manifest]:
    """Return an admission policy that limits the Argo CD in `namespace` to one fleet.

    The manually applied objects have the same names in every fleet. Without this policy, the objects of a
    second fleet would overwrite those of the first, and Argo CD would prune what the first fleet had synced.
    """
    all_layers = (*layers, names.ADD_ONS)
    root_applications = [names.argocd_application(layer) for layer in all_layers]
    projects = [names.fleet_project(layer) for layer in all_layers]
    applied = root_applications + projects
    return validating_policy(
        f"{names.PRODUCT}-one-fleet-{namespace}",
        component=COMPONENT,
        requests=match_writes(
            API_VERSION, "applications", "appprojects", operations=("UPDATE",), resource_names=applied
        ),
        # Skip the regions' project, which is synced from Git and has the same name as the root Application.
        conditions={"applied": "object.kind == 'Application' || object.metadata.name.endsWith('-fleet')"},
        variables={"before": _fleet_id_cel("oldObject"), "after": _fleet_id_cel("object")},
        validations=[
            {
                "expression": "variables.before == variables.after",
                "messageExpression": (
                    "'this Argo CD already manages the fleet in ' + variables.before + '; another fleet "
                    "needs its own Argo CD. If the fleet has moved, delete the old object first, which "
                    f"leaves the workloads running: kubectl delete -n {namespace} ' + object.kind + ' ' + "
                    "object.metadata.name + ' --context HUB_CONTEXT'"
                ),
            }
        ],
        namespaces=(namespace,),
    )


def _fleet_id_cel(resource: Literal["object", "oldObject"]) -> str:
    """Return a CEL expression that identifies the fleet to which `resource` belongs.

    For an AppProject, the ID is its source repositories. For a root Application, it is the repository and the
    directory that contains `argocd/`, because one repository can hold several fleets. In CEL,
    `.?field.orValue(default)` reads a field that may be missing.
    """
    project_repositories = f"{resource}.spec.?sourceRepos.orValue([]).join(' ')"
    repository = f"{resource}.spec.?source.repoURL.orValue('')"
    directory = f"{resource}.spec.?source.path.orValue('').split('argocd/')[0]"
    return f"{resource}.kind == 'AppProject' ? {project_repositories} : {repository} + ' ' + {directory}"


def confirmation_policy(namespace: str) -> list[Manifest]:
    """Return an admission policy that keeps a confirmed deletion from also approving the next sync.

    Argo CD accepts a confirmation that is not older than the start of the sync, in whole seconds. The next
    sync can start within the same second, or the clock of the person who confirmed can be ahead. CEL has no
    clock, so the policy waits for a later time in the Application's status.
    """
    confirmed = f"object.metadata.?annotations[?'{labels.DELETION_APPROVED}'].orValue('')"
    times = "[?oldObject.?status.?reconciledAt, ?oldObject.?status.?operationState.?finishedAt]"
    return validating_policy(
        f"{names.PRODUCT}-confirmations-{namespace}",
        component=COMPONENT,
        requests=match_writes(API_VERSION, "applications", operations=("UPDATE",)),
        conditions={
            "generated": f"object.metadata.?labels[?'{labels.PART}'].hasValue()",
            "starts-sync": "has(object.operation) && !has(oldObject.operation)",
            "prunes": "object.?operation.?sync.?prune.orValue(false) == true",
            "confirmed": f"!format.datetime().validate({confirmed}).hasValue()",
        },
        validations=[
            {
                "expression": f"{times}.exists(time, timestamp(time) > timestamp({confirmed}))",
                "message": (
                    "an earlier confirmation would also approve the deletions of this sync. Refresh the "
                    f"Application and try again, or remove its annotation {labels.DELETION_APPROVED}"
                ),
            }
        ],
        namespaces=(namespace,),
    )


def health_config_map(namespace: str, health_checks: dict[str, str]) -> Manifest:
    """Return the `argocd-cm` ConfigMap with the health checks for the Argo CD in `namespace`.

    The object has no NovaCron labels, because it belongs to the Argo CD installation.
    """
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": "argocd-cm",
            "namespace": namespace,
            "labels": {"app.kubernetes.io/part-of": "argocd"},
        },
        "data": health_checks,
    }


def installer_settings(files: Mapping[str, Sequence[Manifest]]) -> dict[str, dict[str, Any]]:
    """Return the entries of `SETTINGS_FILE` for the programs that can own `argocd-cm`, by file."""
    if SETTINGS_FILE not in files:
        return {}
    entries = files[SETTINGS_FILE][0]["data"]
    return {
        HELM_VALUES_FILE: {"configs": {"cm": entries}},
        OPERATOR_PATCH_FILE: {"spec": {"extraConfig": entries}},
    }
