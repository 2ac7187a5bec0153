"""Let the operators group abort or promote an API release, and read or refresh ExternalSecrets.

RBAC cannot limit a patch to certain fields, so each Role comes with an admission policy that does. The rules
are not part of the operators' ClusterRole, which users may have bound where the policies do not apply.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.waves import Wave
from charts_py.resources import rbac
from charts_py.resources.admission import forbid_unless, match_writes, requested_by, validating_policy
from charts_py.resources.api import rollout
from charts_py.resources.credentials import accounts
from charts_py.resources.prerequisites.externals import user_provided_secrets
from charts_py.resources.rbac import READ, Rule, rule

_RELEASE_CONTROLS: Final = ("abort", "promoteFull", "currentStepIndex", "pauseConditions", "controllerPause")
"""The status fields that `abort`, `retry` and `promote` of Argo Rollouts' kubectl plugin patch."""

_REFRESH_ANNOTATION: Final = "force-sync"

_RESTRICTED: Final = "novacron-restricted"
"""A verb that allows no request. It shows the policies who is still bound to a Role."""


def manifests(region: Region, namespaces: Sequence[str]) -> list[Manifest]:
    """Return the roles and policies. `namespaces` are the namespaces in which operators have access."""
    groups = list(dict.fromkeys(region.access.operators))
    objects: list[Manifest] = []
    if region.api.is_judged:
        rules = [
            # `kubectl patch` reads the subresource first.
            rule("argoproj.io", ("rollouts/status",), ("get", "patch", _RESTRICTED), names.API),
            rule("argoproj.io", ("rollouts/scale",), ("get", "patch", "update"), names.API),
        ]
        objects += _rollout_policy(groups)
        objects += _grant(names.ACCESS_ROLLOUT, rules, groups, names.NAMESPACE)

    if region.secrets is not None:
        synced = {names.NAMESPACE, *(secret.namespace for secret in user_provided_secrets(region))}
        granted_in = [namespace for namespace in namespaces if namespace in synced]
        rules = [rule("external-secrets.io", ("externalsecrets",), (*READ, "patch", _RESTRICTED))]
        objects += _refresh_policy(groups, granted_in)
        for namespace in granted_in:
            objects += _grant(names.ACCESS_REFRESH, rules, groups, namespace)
    return objects


def _grant(name: str, rules: Sequence[Rule], groups: Sequence[str], namespace: str) -> list[Manifest]:
    subjects = [rbac.group(group) for group in groups]
    return [
        rbac.role(name, rules, namespace=namespace, component="access"),
        # Within one wave, Argo CD would apply the binding before the policy that restricts it.
        rbac.binding(name, subjects, namespace=namespace, component="access", wave=Wave.OPERATIONS),
    ]


def _rollout_policy(groups: Sequence[str]) -> list[Manifest]:
    """Protect the rest of the status. For example, `stableRS` could bring back any earlier version."""
    return validating_policy(
        names.ACCESS_ROLLOUT,
        component="access",
        requests=match_writes(
            rollout.API_VERSION, "rollouts/status", operations=["UPDATE"], resource_names=[names.API]
        ),
        conditions=_only_operators(groups),
        variables=_old_and_new("Status", "?status"),
        validations=[
            forbid_unless(
                _unchanged("Status", except_for=_RELEASE_CONTROLS),
                "Operators may only abort, retry or promote a release. Make other changes in Git.",
            ),
            # Argo Rollouts uses the value as an index without checking its sign.
            forbid_unless(
                "object.?status.?currentStepIndex.orValue(0) >= 0",
                "status.currentStepIndex must not be negative. To stop a release, abort it.",
            ),
        ],
    )


def _refresh_policy(groups: Sequence[str], namespaces: Sequence[str]) -> list[Manifest]:
    """Allow only the annotation that triggers a refresh.

    The spec could copy any entry of the store into a Secret that a pod mounts. Labels and annotations can
    propagate to the Secret, where other controllers act on them, and an owner reference could delete it.
    """
    only_refreshes = [
        "object.?spec == oldObject.?spec",
        _unchanged("Metadata", except_for=("annotations", "managedFields")),
        _unchanged("Annotations", except_for=(_REFRESH_ANNOTATION,)),
    ]
    return validating_policy(
        names.ACCESS_REFRESH,
        component="access",
        namespaces=namespaces,
        requests=match_writes(accounts.API_VERSION, "externalsecrets", operations=["UPDATE"]),
        conditions=_only_operators(groups),
        variables=_old_and_new("Metadata", "?metadata")
        | _old_and_new("Annotations", "metadata.?annotations"),
        validations=[
            forbid_unless(
                " && ".join(only_refreshes),
                f"Operators may only set the annotation {_REFRESH_ANNOTATION}, which refreshes the Secret. "
                "Make other changes in Git.",
            ),
            forbid_unless(
                "!object.?spec.?dataFrom.orValue([]).exists(from, from.?sourceRef.?generatorRef.hasValue())",
                "This ExternalSecret generates its value, so a refresh could replace a password that is in "
                "use. Refreshing it requires break-glass access.",
            ),
        ],
    )


def _only_operators(groups: Sequence[str]) -> dict[str, str]:
    """Exempt users with `update`, which only another role can have granted, such as the break-glass role."""
    # A group that is removed from the fleet file leaves the policy one wave before it leaves the binding.
    is_still_bound = f"authorizer.requestResource.check('{_RESTRICTED}').allowed()"
    return {
        "by-an-operator": f"{requested_by(groups)} || {is_still_bound}",
        "who-may-not-update": "!authorizer.requestResource.check('update').allowed()",
    }


def _old_and_new(name: str, path: str) -> dict[str, str]:
    """Return the variables that `_unchanged` compares. `dyn` lets CEL treat a typed object as a map."""
    return {
        f"old{name}": f"dyn(oldObject).{path}.orValue({{}})",
        f"new{name}": f"dyn(object).{path}.orValue({{}})",
    }


def _unchanged(name: str, *, except_for: Sequence[str]) -> str:
    """Return an expression that is false if any other key was added, changed or removed."""
    old, new = f"variables.old{name}", f"variables.new{name}"
    is_allowed = f"key in {json.dumps(list(except_for))} || {old}[?key] == {new}[?key]"
    return f"[{old}, {new}].all(fields, fields.all(key, {is_allowed}))"
