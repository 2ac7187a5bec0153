"""The label and annotation keys that NovaCron sets or reads.

Selectors use only the `app` label, because a workload's selector is immutable.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import names

APP: Final = "app"
REGION: Final = "novacron.io/region"
ENVIRONMENT: Final = "novacron.io/environment"
PART: Final = "novacron.io/part"

INJECT: Final = "sidecar.istio.io/inject"
"""On a pod: whether Istio adds its sidecar."""

ISSUE_CERTIFICATE: Final = "novacron.io/issue-certificate"
"""On a workload without cert-manager: the name of the TLS Secret that the operator issues and renews."""

DELIVERED_BY: Final = "novacron.io/delivered-by"
"""On an object that the operator applied: the name of the NovaCronCluster that owns it."""

OWNER: Final = "novacron.io/owner"
"""On an object that the operator applied: the UID of its NovaCronCluster, because names are not unique."""

HUB: Final = "novacron.io/hub"
"""On an object that the operator applied: the cluster that holds its NovaCronCluster, identified by the UID
of the `kube-system` namespace.
"""

DELIVERED_REGION: Final = "novacron.io/of-region"
"""On an object that the operator applied: its region. `REGION` cannot be used, because it would mark a Secret
as the credentials of a region's cluster.
"""

HAND_OVER: Final = "novacron.io/hand-over-to"
"""An annotation that names the new owner of an object. An administrator sets it on the object, or on the
`novacron` namespace to transfer a whole region.
"""

PAUSED: Final = "novacron.io/paused"
"""On a NovaCronCluster: with the value `true`, the operator changes nothing in the cluster's regions."""

ARGOCD_SECRET: Final = "argocd.argoproj.io/secret-type"
"""On an Argo CD Secret: its type, such as `cluster`."""

CREATE_TOKEN: Final = "novacron.io/make-token"
"""On the agents' DaemonSet: the name of the Secret with the replica store's token. The operator creates the
Secret if it does not exist.
"""

ISSUE_FOR_HOSTS: Final = "novacron.io/issue-for-hosts"
"""On the agents' DaemonSet: the name of the Secret in which the operator keeps the host certificates if
cert-manager is not used.
"""

VM_COPY: Final = "novacron.io/vm-copy"
"""As a label on the objects that the operator creates to replicate a VM: their recovery point. As an
annotation on the sender pod: the data to send.
"""

CHANGED: Final = "novacron.io/changed"
"""On a Secret that the operator issues: the time at which its content last changed."""

EXPLANATION: Final = "novacron.io/explanation"
"""An annotation that explains an object to its readers when the reason for it is not obvious."""

USES_POSTGRESQL: Final = "novacron.io/uses-postgresql"
"""On user pods: with the value `true`, they may connect to the region's PostgreSQL."""

USES_REDIS: Final = "novacron.io/uses-redis"
"""On user pods: with the value `true`, they may connect to the region's Redis."""

CONFIGURATION: Final = "novacron.io/configuration"
"""Identifies the configuration that a pod reads at startup, so that a change replaces the pods."""

RESTART_ON_CONFIG_CHANGE: Final = "novacron.io/restart-on-config-change"
"""An annotation on a workload or its pod template: with the value `true`, synth sets `CONFIG_CHECKSUM`."""

CONSENSUS_CHECKSUM: Final = "novacron.io/consensus-checksum"
"""The key under which a NovaCronRegion's spec has the checksum of the etcd pod template."""

CONFIG_CHECKSUM: Final = "novacron.io/config-checksum"
"""An annotation on a pod template: the checksum of the ConfigMaps and Secrets that the pods read."""

SELECTS_NOTHING: Final = "novacron.io/selects-nothing"
LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
SYNC_WAVE: Final = "argocd.argoproj.io/sync-wave"
SYNC_OPTIONS: Final = "argocd.argoproj.io/sync-options"
COMPARE_OPTIONS: Final = "argocd.argoproj.io/compare-options"
HOOK: Final = "argocd.argoproj.io/hook"
HELM_HOOK: Final = "helm.sh/hook"
TRACKING_ID: Final = "argocd.argoproj.io/tracking-id"
"""Names the Application that synced an object, as `APPLICATION:GROUP/KIND:NAMESPACE/NAME`."""

DELETION_APPROVED: Final = "argocd.argoproj.io/deletion-approved"
"""Set on an Application by `argocd app confirm-deletion`."""

PRUNES_REMOVED: Final = "novacron.io/prunes-removed"
"""Marks an Application that stays able to prune whatever is removed from Git, unlike those of 3.1.0."""

HANDOVER: Final = "novacron.io/handover"
"""Lists the changes of ownership that a rollout's Application may not have completed."""

CHART: Final = "novacron.io/chart"
"""The chart or manifest directory that an Application syncs, if it has its own."""

REFRESH: Final = "argocd.argoproj.io/refresh"
"""Makes Argo CD compare an Application once without its cache of differences."""

IGNORE_HEALTH: Final = "argocd.argoproj.io/ignore-healthcheck"
"""Keeps an object from affecting the health of its Application. A later sync wave still waits for it."""

RECOVERING: Final = "novacron.io/recovering"
"""Marks an object that `backup.recovering` adds or suspends, which `novacron diff` does not rate a danger."""

ADD_ON_NAMESPACES: Final = "novacron.io/add-on-namespaces"
"""Lists the namespaces of a Schedule that belong to an add-on, so that no manifest has to create them."""

AWAITED: Final = "novacron.io/awaited"
"""Marks the Application of a chart that other charts depend on."""

WAVES: Final = "novacron.io/waves"
"""On a region's Application: the order of its rollout, as in `a b,c d`, where b and c share a wave. A region
that is not listed comes last.
"""

ORDER_SHARD: Final = "novacron.io/order-shard"
"""Selects the binding of the order policy. Applications that wait for each other have the same value."""

SOAK: Final = "novacron.io/soak"
"""On a region's Application: how long the previous wave is observed after a change."""

AFTER: Final = "novacron.io/after"
"""A label on a region's Application: the environment that must prove each release first."""

AFTER_RELEASE: Final = "novacron.io/after-release"
"""The ID of the release that the earlier environment has in the same commit."""

AFTER_LOST: Final = "novacron.io/after-lost"
"""The regions of the earlier environment for which the Application does not wait, separated by commas."""

AFTER_FOUND: Final = "novacron.io/after-found"
"""The last value of `AFTER_RELEASE` that a mutating policy has found in the earlier environment."""

AFTER_KNOWN: Final = "novacron.io/after-known"
"""The earlier environment, on a hub without mutating policies. A new value needs an approval."""

APPROVAL: Final = "novacron.io/approval"
"""On a region's Application: which releases wait for a person."""

APPROVED: Final = "novacron.io/approved"
"""Set on a region's Application by `novacron approve`: the one change that may pass, as `CURRENT..NEW`."""

FREEZES: Final = "novacron.io/freezes"
"""On a region's Application: the freezes of its environment, as in `NAME,START,END,ZONE;NAME,...`."""

OVERRIDE: Final = "novacron.io/override"
"""On a region's Application: the commit that it runs, regardless of the order and the soak."""

REGULAR_WAVE: Final = "novacron.io/regular-wave"
"""On an overridden Application: the sync wave to which it returns."""

HELD_BY: Final = "novacron.io/held-by"
"""On a region's Application in Git: the earlier regions whose overrides keep new commits from it."""

HAS_HOOKS: Final = "novacron.io/has-hooks"
"""Marks an Application that can be Synced before its Sync or PostSync hooks have passed."""

CLUSTER_OBJECTS: Final = "novacron.io/cluster-objects"
"""On an AppProject for Argo CD 3.2, which allows only whole kinds: one `GROUP/KIND/NAME` per line."""

DELETE_HOOK_CLUSTERS: Final = "novacron.io/delete-hook-clusters"
"""On a hub's AppProject: the clusters in which its Applications have delete hooks, one name per line."""

NAMESPACE_NAME: Final = "kubernetes.io/metadata.name"
SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
NO_BACKUP: Final = "velero.io/exclude-from-backup"
REPLACE_INSTANCE: Final = "alpha.cnpg.io/unrecoverable"
"""An annotation that makes CloudNativePG replace the pod and the PVC of a PostgreSQL replica."""
ZONE: Final = "topology.kubernetes.io/zone"
HOSTNAME: Final = "kubernetes.io/hostname"
OS: Final = "kubernetes.io/os"
ARCHITECTURE: Final = "kubernetes.io/arch"
INSTANCE_TYPE: Final = "node.kubernetes.io/instance-type"

VERSION: Final = "app.kubernetes.io/version"
MANAGED_BY_KEY: Final = "app.kubernetes.io/managed-by"
MANAGED_BY: Final = "novacron-generator"


def selector(app: str) -> dict[str, str]:
    """Return the labels that select a workload's pods."""
    return {APP: app}


def match_labels(app: str) -> dict[str, dict[str, str]]:
    """Return a workload's selector in the `matchLabels` form that most kinds use."""
    return {"matchLabels": selector(app)}


def standard(app: str, *, component: str, version: str | None = None) -> dict[str, str]:
    """Return the labels of an object that belongs to `app`: the selector label, then the recommended labels.

    A pod template omits `version` only if a version change must not restart its pods.
    """
    labels = {
        APP: app,
        "app.kubernetes.io/name": app,
        "app.kubernetes.io/component": component,
        "app.kubernetes.io/part-of": names.PRODUCT,
        MANAGED_BY_KEY: MANAGED_BY,
    }
    if version is not None:
        labels[VERSION] = version
    return labels
