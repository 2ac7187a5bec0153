"""Roles for people: viewers, operators, and whoever breaks the glass. The fleet names their groups.

Git decides what runs, so no role changes workloads: whoever could, would see every Secret that a pod may
mount. A right that a runbook needs is here, and `docs/concepts/security-model.md` lists them all.

Whoever runs commands in a pod has the rights of its account. That of Velero may do everything, and nobody
knows those of a monitoring stack. So operators do it in `novacron` only.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.commands import SAVE_COMMAND
from charts_py.contract.region import Region
from charts_py.resources import rbac
from charts_py.resources.admission import match_writes, validating_policy
from charts_py.resources.monitoring import traces
from charts_py.resources.rbac import READ, rule

COMPONENT: Final = "access"

VIEWER_RULES: Final = (
    rule(
        "",
        (
            "pods",
            "pods/log",
            "pods/status",
            "services",
            "configmaps",
            "events",
            "persistentvolumeclaims",
            "serviceaccounts",
            "resourcequotas",
            "limitranges",
        ),
        READ,
    ),
    rule("apps", ("deployments", "statefulsets", "daemonsets", "replicasets"), READ),
    rule("batch", ("jobs", "cronjobs"), READ),
    rule("autoscaling", ("horizontalpodautoscalers",), READ),
    rule("autoscaling.k8s.io", ("verticalpodautoscalers",), READ),
    rule("policy", ("poddisruptionbudgets",), READ),
    rule("networking.k8s.io", ("networkpolicies", "ingresses"), READ),
    rule("discovery.k8s.io", ("endpointslices",), READ),
    rule("metrics.k8s.io", ("pods",), READ),
    rule("cert-manager.io", ("certificates", "certificaterequests", "issuers"), READ),
    rule("monitoring.coreos.com", ("podmonitors", "prometheusrules"), READ),
    rule("argoproj.io", ("rollouts", "analysisruns", "experiments"), READ),
    rule("postgresql.cnpg.io", ("*",), READ),
    rule("redis.redis.opstreelabs.in", ("*",), READ),
    rule(
        "velero.io",
        (
            "backups",
            "backuprepositories",
            "backupstoragelocations",
            "datadownloads",
            "datauploads",
            "deletebackuprequests",
            "podvolumebackups",
            "podvolumerestores",
            "restores",
            "schedules",
            "serverstatusrequests",
            "volumesnapshotlocations",
            # Never `downloadrequests`: each has a URL from which anybody gets a whole backup.
        ),
        READ,
    ),
    rule(names.API_GROUP, ("*",), READ),
)
"""In each of our namespaces and Velero's."""

OPERATOR_RULES: Final = (
    *VIEWER_RULES,
    rule("", ("pods",), ("delete",)),
    rule("", ("pods/eviction",), ("create",)),
    rule("apps", ("deployments/scale", "statefulsets/scale"), ("get", "patch", "update")),
    rule("velero.io", ("backups",), ("create",)),
)

POD_ACCESS: Final[Mapping[str, Sequence[str]]] = {
    names.NAMESPACE: ("pods/exec", "pods/portforward"),
}
"""What operators may do in pods, by namespace."""

_MONITORING_POD_ACCESS: Final = ("pods/portforward",)
"""The same where Prometheus and Jaeger are, which have no other door."""

CLUSTER_RULES: Final = (
    rule("", ("namespaces", "nodes", "persistentvolumes"), READ),
    rule("storage.k8s.io", ("storageclasses",), READ),
    rule("metrics.k8s.io", ("nodes",), READ),
)


def manifests(region: Region) -> list[Manifest]:
    access = region.access
    viewers, operators = _groups(access.viewers), _groups(access.operators)
    namespaces = _namespaces(region)
    objects: list[Manifest] = []
    for name, rules, subjects in (
        (names.ACCESS_VIEWER, VIEWER_RULES, viewers),
        (names.ACCESS_OPERATOR, OPERATOR_RULES, operators),
    ):
        if subjects:
            objects.append(rbac.role(name, rules, component=COMPONENT))
            objects += [
                rbac.binding(
                    name, subjects, namespace=namespace, role_ref=("ClusterRole", name), component=COMPONENT
                )
                for namespace in namespaces
            ]
    if operators:
        pod_access = {**POD_ACCESS, region.monitoring.namespace: _MONITORING_POD_ACCESS}
        for namespace in namespaces:
            if namespace in pod_access:
                # A client that speaks WebSocket begins with GET.
                allowed = [rule("", pod_access[namespace], ("get", "create"))]
                objects += rbac.role_and_binding(
                    names.ACCESS_INSIDE, allowed, *operators, namespace=namespace, component=COMPONENT
                )
        if region.backup.enabled:
            objects += _backup_hook_policy(access.operators)
    if all_groups := _groups((*access.viewers, *access.operators)):
        objects += rbac.role_and_binding(
            names.ACCESS_CLUSTER, CLUSTER_RULES, *all_groups, component=COMPONENT
        )
    if subjects := _groups(access.break_glass):
        # No role of ours: half of the rights would be missing in the night in which they are needed.
        admin = ("ClusterRole", "cluster-admin")
        objects.append(rbac.binding(names.ACCESS_BREAK_GLASS, subjects, role_ref=admin, component=COMPONENT))
    return objects


def _groups(group_names: Sequence[str]) -> list[dict[str, str]]:
    return [rbac.group(name) for name in dict.fromkeys(group_names)]


def _namespaces(region: Region) -> list[str]:
    namespaces = [names.NAMESPACE, names.SYSTEM_NAMESPACE]
    if region.drill is not None:
        namespaces.append(names.DRILL_NAMESPACE)
    if region.monitoring.prometheus or traces.runs_jaeger(region):
        namespaces.append(region.monitoring.namespace)
    return [*namespaces, *([names.VELERO_NAMESPACE] if region.backup.enabled else [])]


_HOOK_STEPS: Final = "(hook.?pre.orValue([]) + hook.?post.orValue([]))"


def _backup_hook_policy(groups: Sequence[str]) -> list[Manifest]:
    """Velero runs the hooks of a backup with its own rights, in whatever pod they name. So whoever may order
    one could run any command in any pod of the cluster. Those of our schedules run one command, and that one
    `groups` may have. Who may restore may do everything in any case."""
    may_restore = (
        "authorizer.group('velero.io').resource('restores')"
        f".namespace('{names.VELERO_NAMESPACE}').check('create').allowed()"
    )
    return validating_policy(
        names.ACCESS_BACKUPS,
        component="access",
        namespaces=[names.VELERO_NAMESPACE],
        requests=match_writes("velero.io/v1", "backups"),
        conditions={
            "by-an-operator": f"request.userInfo.groups.exists(group, group in {json.dumps(list(groups))})",
            "who-may-not-restore": f"!{may_restore}",
        },
        validations=[
            {
                "expression": "object.spec.?hooks.?resources.orValue([]).all(hook, "
                f"{_HOOK_STEPS}.all(step, step.exec.command == {json.dumps(list(SAVE_COMMAND))}))",
                "message": (
                    "Velero runs backup hooks with its own permissions, so the hooks of an operator's "
                    f"backup may only run `{' '.join(SAVE_COMMAND)}`. Create the backup from a schedule "
                    f"instead: velero backup create --from-schedule {names.HOURLY_BACKUP}"
                ),
                "reason": "Forbidden",
            }
        ],
    )
