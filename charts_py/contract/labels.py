"""Labels and annotations that objects carry. Selectors use `app` alone, because a selector can't change."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names

APP: Final = "app"
REGION: Final = "novacron.io/region"
ENVIRONMENT: Final = "novacron.io/environment"
PART: Final = "novacron.io/part"

ISSUE_CERTIFICATE: Final = "novacron.io/issue-certificate"
"""On a workload: the Secret that the operator issues and renews for it, where nobody else does."""

DELIVERED_BY: Final = "novacron.io/delivered-by"
"""On an object that the operator has applied: the name of the NovaCronCluster that it belongs to."""

OWNER: Final = "novacron.io/owner"
"""On the same: the UID of that NovaCronCluster, since others may have its name."""

HUB: Final = "novacron.io/hub"
"""On the same: the cluster of that NovaCronCluster, by the UID of its namespace `kube-system`."""

DELIVERED_REGION: Final = "novacron.io/of-region"
"""On the same: the region. `REGION` would make a Secret lead to a cluster."""

HAND_OVER: Final = "novacron.io/hand-over-to"
"""An annotation that people give to an object, or to the namespace `novacron` for a whole region: whose it is
to be."""

PAUSED: Final = "novacron.io/paused"
"""On a NovaCronCluster, with the value `true`: the operator changes nothing in its regions."""

ARGOCD_SECRET: Final = "argocd.argoproj.io/secret-type"
"""On a Secret of Argo CD: what it is, as `cluster`."""

CREATE_TOKEN: Final = "novacron.io/make-token"
"""On the agents' DaemonSet: the Secret with the store's token. The operator makes it where there is none."""

ISSUE_FOR_HOSTS: Final = "novacron.io/issue-for-hosts"
"""On the same: the Secret in which the operator keeps the certificates of hosts, where nobody else issues
them."""

VM_COPY: Final = "novacron.io/vm-copy"
"""On what the operator makes for a copy of a machine: which copy. As an annotation of the pod that sends it:
what there is to send."""

CHANGED: Final = "novacron.io/changed"
"""On a Secret that the operator issues: when its content last changed."""

EXPLANATION: Final = "novacron.io/explanation"
"""For people: why an object is as it is, where that can't be seen from the object."""

USES_POSTGRESQL: Final = "novacron.io/uses-postgresql"
"""On pods of users, with the value `true`: they may connect to the region's database."""

USES_REDIS: Final = "novacron.io/uses-redis"
"""The same for the region's cache."""

CONFIGURATION: Final = "novacron.io/configuration"
"""Of what a pod reads at its start: a change of it makes new pods."""

SELECTS_NOTHING: Final = "novacron.io/selects-nothing"
SYNC_WAVE: Final = "argocd.argoproj.io/sync-wave"
SYNC_OPTIONS: Final = "argocd.argoproj.io/sync-options"
NAMESPACE_NAME: Final = "kubernetes.io/metadata.name"
SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
NO_BACKUP: Final = "velero.io/exclude-from-backup"
ZONE: Final = "topology.kubernetes.io/zone"
HOSTNAME: Final = "kubernetes.io/hostname"

VERSION: Final = "app.kubernetes.io/version"
MANAGED_BY_KEY: Final = "app.kubernetes.io/managed-by"
MANAGED_BY: Final = "novacron-generator"


def selector(app: str) -> dict[str, str]:
    """The labels that find a workload's pods."""
    return {APP: app}


def match_labels(app: str) -> dict[str, dict[str, str]]:
    """The same in the form that most kinds want."""
    return {"matchLabels": selector(app)}


def standard(app: str, *, component: str, version: str | None = None) -> dict[str, str]:
    """The labels of an object that belongs to `app`: the selector label first, then the recommended ones.

    Pod templates leave `version` out only if a version change must not restart them.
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
