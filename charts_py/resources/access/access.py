"""Generate RBAC roles for viewers, operators and break-glass access, bound to the groups in the fleet file.

Git decides what runs, so the viewer and operator roles cannot change workloads: a user who can change a
workload can read every Secret that a pod may mount. The roles include the permissions that the runbooks need,
and `docs/concepts/security-model.md` lists them all.

A user who runs commands in a pod has the permissions of its ServiceAccount. Velero's account may do anything,
and the permissions of a monitoring stack are unknown, so operators may use `exec` only in `novacron`.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.commands import SAVE_COMMAND
from charts_py.contract.region import Region
from charts_py.resources import rbac
from charts_py.resources.access import on_call
from charts_py.resources.admission import forbid_unless, match_writes, requested_by, validating_policy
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
            # Never add `downloadrequests`: each one contains a URL from which anyone can download a backup.
        ),
        READ,
    ),
    rule(names.API_GROUP, ("*",), READ),
)
"""The read-only rules, granted in each NovaCron namespace and in Velero's."""

OPERATOR_RULES: Final = (
    *VIEWER_RULES,
    rule("", ("pods",), ("delete",)),
    rule("", ("pods/eviction",), ("create",)),
    rule("apps", ("deployments/scale", "statefulsets/scale"), ("get", "patch", "update")),
    rule("velero.io", ("backups",), ("create",)),
)


CLUSTER_RULES: Final = (
    rule("", ("namespaces", "nodes", "persistentvolumes"), READ),
    rule("storage.k8s.io", ("storageclasses",), READ),
    rule("metrics.k8s.io", ("nodes",), READ),
)


def manifests(region: Region) -> list[Manifest]:
    """Return the roles and bindings for the groups in the region's `access` settings."""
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
        # Port forwarding is the only way to reach Prometheus and Jaeger.
        pod_access = {names.NAMESPACE: ["pods/exec", "pods/portforward"]}
        pod_access[region.monitoring.namespace] = ["pods/portforward"]
        for namespace in namespaces:
            if namespace in pod_access:
                # WebSocket clients start with a GET request.
                allowed = [rule("", pod_access[namespace], ("get", "create"))]
                objects += rbac.role_and_binding(
                    names.ACCESS_INSIDE, allowed, *operators, namespace=namespace, component=COMPONENT
                )
        if region.backup.enabled:
            objects += _backup_hook_policy(access.operators)
        objects += on_call.manifests(region, namespaces)
    if all_groups := _groups((*access.viewers, *access.operators)):
        objects += rbac.role_and_binding(
            names.ACCESS_CLUSTER, CLUSTER_RULES, *all_groups, component=COMPONENT
        )
    if subjects := _groups(access.break_glass):
        # Use the built-in role: a custom one would turn out to lack permissions during an emergency.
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


def _backup_hook_policy(groups: Sequence[str]) -> list[Manifest]:
    """Return an admission policy that restricts the backup hooks that members of `groups` can request.

    Velero runs hooks with its own permissions in any pod that they name, so a user who can create a Backup
    could run any command in any pod. The policy allows only the command that NovaCron's schedules run. Users
    who can create a Restore are exempt, because they can already do anything.
    """
    may_restore = (
        "authorizer.group('velero.io').resource('restores')"
        f".namespace('{names.VELERO_NAMESPACE}').check('create').allowed()"
    )
    only_saves = (
        "object.spec.?hooks.?resources.orValue([]).all(hook, (hook.?pre.orValue([]) + hook.?post.orValue([]))"
        f".all(step, step.exec.command == {json.dumps(list(SAVE_COMMAND))}))"
    )
    message = (
        "Velero runs backup hooks with its own permissions, so the hooks of an operator's backup may only "
        f"run `{' '.join(SAVE_COMMAND)}`. Create the backup from a schedule instead: velero backup create "
        f"--from-schedule {names.HOURLY_BACKUP}"
    )
    return validating_policy(
        names.ACCESS_BACKUPS,
        component="access",
        namespaces=[names.VELERO_NAMESPACE],
        requests=match_writes("velero.io/v1", "backups"),
        conditions={
            "by-an-operator": requested_by(groups),
            "who-may-not-restore": f"!{may_restore}",
        },
        validations=[forbid_unless(only_saves, message)],
    )
