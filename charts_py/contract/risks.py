"""The risks that `novacron diff` reports, with the IDs that waivers use."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final, Self

from charts_py.contract.finding import Severity

NOTICE, WARNING, DANGER = Severity.NOTICE, Severity.WARNING, Severity.DANGER


class RiskRule(StrEnum):
    """The ID, the highest severity and the description of each risk. An ID never changes."""

    severity: Severity
    doc: str

    ACCESS_CONTROL_WEAKENED = (
        "access-control-weakened",
        DANGER,
        "An access control of the fleet, such as `api.signOn`, `consensus.rights` or a list of networks, is "
        "turned off. If it only allows more than before, this is a warning.",
    )
    ACCESS_KEPT = (
        "access-kept",
        WARNING,
        "A database user, host or network access that a team no longer declares stays in force.",
    )
    ACCESS_LEFT = (
        "access-left",
        DANGER,
        "An object that grants access is removed from Git but stays in force in the cluster.",
    )
    ADD_ON_INSTALLED = (
        "add-on-installed",
        NOTICE,
        "Argo CD starts to install an add-on in an existing region.",
    )
    ACCESS_MISSING = (
        "access-missing",
        WARNING,
        "Because of an override, a team's release needs an account, a host or access that the region lacks.",
    )
    ACCESS_REVOKED = (
        "access-revoked",
        WARNING,
        "A client loses a login, a permission or network access, whichever release it runs.",
    )
    ADMISSION_WEAKENED = (
        "admission-weakened",
        DANGER,
        "An admission policy or webhook is removed or stops rejecting requests.",
    )
    APPLICATION_CHANGED = (
        "application-changed",
        DANGER,
        "An object moves to another Argo CD Application and can be pruned or reverted on the way.",
    )
    APPLICATION_EMPTIED = "application-emptied", DANGER, "Argo CD prunes every object of an Application."
    APPLY_FAILS = (
        "apply-fails",
        DANGER,
        "The API server refuses an object under its sync options, such as client-side apply or Replace.",
    )
    ARCHIVE_REUSED = (
        "archive-reused",
        DANGER,
        "A new major version of PostgreSQL keeps the WAL archive of the old one.",
    )
    AUTHENTICATION_WEAKENED = (
        "authentication-weakened",
        DANGER,
        "A database accepts clients without a password, or enables its superuser.",
    )
    AUTOSCALER_REMOVED = "autoscaler-removed", WARNING, "A workload loses its autoscaler."
    BACKUP_RESTORED = "backup-restored", DANGER, "A Velero restore starts as soon as it is synced."
    BACKUPS_END = "backups-end", DANGER, "Backups stop or cover less, or their storage location is removed."
    BACKUPS_KEPT_DIFFERENTLY = "backups-kept-differently", WARNING, "The retention period of backups changes."
    BACKUPS_OUT_OF_SIGHT = (
        "backups-out-of-sight",
        DANGER,
        "A backup storage location moves, and existing backups stay at the old one.",
    )
    BACKUPS_WIDENED = (
        "backups-widened",
        WARNING,
        "Further volumes or Secrets reach a backup bucket, whose readers can read them.",
    )
    BUDGET_REMOVED = (
        "budget-removed",
        WARNING,
        "A PodDisruptionBudget is removed or allows all pods to be evicted.",
    )
    CA_REPLACED = (
        "ca-replaced",
        WARNING,
        "The certificates of etcd, the API and DWCP get another issuer, whose CA their peers may not trust.",
    )
    CAPACITY_REDUCED = (
        "capacity-reduced",
        WARNING,
        "An autoscaler's maximum, a quota or a node pool's limit is lowered.",
    )
    CONFIG_UNPARSABLE = "config-unparsable", WARNING, "A YAML or JSON file in a ConfigMap no longer parses."
    COMMIT_DURABILITY_CHANGED = (
        "commit-durability-changed",
        DANGER,
        "PostgreSQL starts to confirm commits that a failover or a crash can lose. If it starts to wait for "
        "replicas, this is a warning.",
    )
    CONNECTION_BLOCKED = (
        "connection-blocked",
        DANGER,
        "NetworkPolicies cut a workload off from its clients, DNS, the API server, or a host that it names.",
    )
    CONSENSUS_REMOVED = "consensus-removed", DANGER, "A region's etcd cluster is removed."
    CRD_FIELD_TOO_EARLY = (
        "crd-field-too-early",
        DANGER,
        "One change adds a field to a CRD and uses it, which stops the sync of their Application.",
    )
    DATA_DELETED = (
        "data-deleted",
        DANGER,
        "Deleting or recreating an object deletes its data, or the VM history gets shorter.",
    )
    DATA_LEFT_BEHIND = (
        "data-left-behind",
        DANGER,
        "A region moves to another cluster, and its volumes stay in the old one.",
    )
    DATA_OF_ANOTHER_REGION = (
        "data-of-another-region",
        DANGER,
        "A region moves to a cluster whose volumes hold another region's data.",
    )
    DELETE_HOOK_RUNS = "delete-hook-runs", DANGER, "An Application with a delete hook is deleted."
    DEPENDENCY_REMOVED = (
        "dependency-removed",
        WARNING,
        "A secret, secret store, certificate or issuer is removed. For a secret that no manifest names, "
        "or a store or issuer whose users are removed too, this is a notice.",
    )
    DNS_OWNER_CHANGED = (
        "dns-owner-changed",
        WARNING,
        "external-dns gets another owner ID, and abandons the DNS records that it has created.",
    )
    DOWNTIME_ON_UPDATE = (
        "downtime-on-update",
        WARNING,
        "A Deployment stops all of its pods before it starts new ones. If it already had that strategy, "
        "this is a notice.",
    )
    FEWER_PODS_AT_LEAST = (
        "fewer-pods-at-least",
        WARNING,
        "The replica count or an autoscaler's minimum is lowered.",
    )
    FEWER_VOTERS = "fewer-voters", WARNING, "An etcd cluster loses voting members."
    FIELDS_REMOVED = "fields-removed", WARNING, "A CRD loses fields or stops serving a version."
    FINDING_INTRODUCED = (
        "finding-introduced",
        WARNING,
        "The change introduces a validation finding, but the repository does not prove an outage.",
    )
    GATE_REMOVED = (
        "gate-removed",
        DANGER,
        "An environment loses its order, an approval or a current freeze, so waiting releases roll out.",
    )
    HOOK_NEEDS_LATER_OBJECT = (
        "hook-needs-later-object",
        DANGER,
        "The pods of a hook need an object that Argo CD applies in a later sync phase or wave.",
    )
    IMAGE_FROM_ELSEWHERE = (
        "image-from-elsewhere",
        WARNING,
        "A container image or Helm chart comes from another registry or repository.",
    )
    IMAGE_NOT_PULLED = (
        "image-not-pulled",
        DANGER,
        "Nodes stop pulling a container's image. It is a warning if the image stays the same.",
    )
    IMAGE_ROLLED_BACK = (
        "image-rolled-back",
        DANGER,
        "A region gets a container image from which an override has rolled back or held back a region.",
    )
    IMAGE_NOT_PROMOTED = (
        "image-not-promoted",
        NOTICE,
        "Production gets a container image that no earlier environment has.",
    )
    IMAGE_TAG_LOST = (
        "image-tag-lost",
        DANGER,
        "A container image loses its tag or lacks its entry in `fleet/images/`, so pods run `latest`.",
    )
    IMAGE_UNPINNED = "image-unpinned", WARNING, "A container image is no longer pinned by digest."
    KEY_REPEATED = "key-repeated", WARNING, "A manifest or the output of a chart newly repeats a YAML key."
    KIND_IGNORED = "kind-ignored", WARNING, "Argo CD does not apply objects of this kind."
    KIND_REMOVED = "kind-removed", DANGER, "A CRD is deleted, together with all objects of its kind."
    KUBERNETES_UNSUPPORTED = (
        "kubernetes-unsupported",
        WARNING,
        "An add-on's project does not support the Kubernetes version of its region.",
    )
    LARGER_PODS = "larger-pods", NOTICE, "A resource request at least doubles."
    LEFT_RUNNING = (
        "left-running",
        WARNING,
        "A workload keeps running in a cluster, but Argo CD no longer syncs it.",
    )
    LESS_MEMORY = "less-memory", WARNING, "A memory limit is lowered."
    LESS_TIME_TO_END = "less-time-to-end", WARNING, "The termination grace period of pods is shortened."
    LOAD_BALANCER_REPLACED = (
        "load-balancer-replaced",
        DANGER,
        "A load balancer changes between public and private, and gets another address. This is a warning, "
        "except for the DWCP gateway, and for an ingress gateway that loses its load balancer.",
    )
    MAJOR_VERSION = "major-version", WARNING, "A container image or Helm chart moves to a new major version."
    MANIFESTS_OUTDATED = "manifests-outdated", DANGER, "The generated manifests do not match their sources."
    MONITORING_REMOVED = "monitoring-removed", WARNING, "Alert rules or scrape targets are removed."
    MORE_RIGHTS = "more-rights", DANGER, "An RBAC role or an Argo CD project gains permissions."
    MORE_SUBJECTS = (
        "more-subjects",
        DANGER,
        "A role or a secret store is granted to more users, service accounts or namespaces.",
    )
    MTLS_OPTIONAL = "mtls-optional", DANGER, "The service mesh accepts connections without mutual TLS."
    NODES_REMOVED = (
        "nodes-removed",
        DANGER,
        "A node pool loses its nodes, because it is deleted or changes its CPU architecture.",
    )
    NOT_EVALUATED = (
        "not-evaluated",
        DANGER,
        "A change can affect what Argo CD deploys, and NovaCron could not determine how.",
    )
    OBJECT_REFUSED = (
        "object-refused",
        DANGER,
        "After the change, Argo CD or Kubernetes refuses an object, its pods or its Application.",
    )
    OBJECT_REPEATED = (
        "object-repeated",
        DANGER,
        "One source starts to define an object in several ways, and Argo CD applies only the last.",
    )
    OBJECT_SHARED = "object-shared", DANGER, "Several Argo CD Applications start to sync the same object."
    OLD_CONFIG_IN_USE = (
        "old-config-in-use",
        WARNING,
        "A ConfigMap or Secret changes, and running pods keep its old value or share it with a canary.",
    )
    OLDER_VERSION = "older-version", WARNING, "A container image or Helm chart is downgraded."
    PATCH_UNMATCHED = ("patch-unmatched", WARNING, "The target of a kustomize patch matches no object.")
    POD_AS_ROOT = "pod-as-root", DANGER, "Containers can run as root."
    POD_NEARER_TO_NODE = (
        "pod-nearer-to-node",
        DANGER,
        "Pods gain access to their node, for example through privileged mode or a hostPath.",
    )
    POLICY_NOT_ANALYZED = (
        "policy-not-analyzed",
        NOTICE,
        "A network policy of a kind that NovaCron does not evaluate changes, such as a Cilium policy.",
    )
    POLICY_OPEN_TO_ALL = "policy-open-to-all", WARNING, "A network or authorization policy allows every peer."
    POLICY_REMOVED = (
        "policy-removed",
        DANGER,
        "A network or authorization policy is removed or stops restricting some traffic.",
    )
    PROBE_REMOVED = "probe-removed", WARNING, "A container loses a probe or its preStop hook."
    QUORUM_UNPROTECTED = (
        "quorum-unprotected",
        DANGER,
        "A node drain can evict enough etcd members to lose quorum.",
    )
    RANDOM_VALUE_ROTATED = (
        "random-value-rotated",
        WARNING,
        "A sync replaces a value that a chart generates at random, such as a password or a CA.",
    )
    RECORD_DROPPED = (
        "record-dropped",
        DANGER,
        "The record of a removed or moved object is dropped, although a region may still need it.",
    )
    REFERENCE_BROKEN = (
        "reference-broken",
        DANGER,
        "A name, address, key, port or selector resolved before the change, and no longer does.",
    )
    REGION_BEGINS_EMPTY = (
        "region-begins-empty",
        WARNING,
        "A region starts in another cluster without its data.",
    )
    REGION_OVERRIDDEN = (
        "region-overridden",
        WARNING,
        "An override is added, changed or removed. This is a notice, unless the region's previous commit is "
        "missing from the repository, its removal restores changes that it avoided, or it is dangerous for a "
        "region that is one release behind.",
    )
    REPLICAS_RESET = "replicas-reset", DANGER, "A workload loses `spec.replicas`, and drops to one pod."
    RELEASE_CHECKS_CHANGED = (
        "release-checks-changed",
        WARNING,
        "The checks of a canary or blue-green release start or stop requiring their metrics.",
    )
    REVIEW_SETTINGS_CHANGED = (
        "review-settings-changed",
        WARNING,
        "The file with the waivers, excluded paths and clusters of a repository changes.",
    )
    ROLLOUT_WAITS_FOR_VOLUME = (
        "rollout-waits-for-volume",
        WARNING,
        "A rolling update needs a ReadWriteOnce volume that the old pod still holds.",
    )
    ROLLOUT_WEAKENED = (
        "rollout-weakened",
        WARNING,
        "Waiting releases advance, because the order of the regions or a soak is weakened.",
    )
    ROUTE_REMOVED = (
        "route-removed",
        WARNING,
        "A Service, port, host or DNS record is removed, or a Service selects other pods.",
    )
    ROUTE_SHADOWED = (
        "route-shadowed",
        DANGER,
        "A route no longer takes effect because a catch-all precedes it, or a blocking route is removed.",
    )
    ROUTE_SHARED = (
        "route-shared",
        DANGER,
        "A team starts to serve a host and path that another team or the platform also serves.",
    )
    SAME_BUILD = "same-build", WARNING, "A container image gets a new tag but keeps its old digest."
    SCALED_TO_ZERO = "scaled-to-zero", DANGER, "A workload is scaled to zero, suspended or hibernated."
    SECRET_IN_GIT = "secret-in-git", DANGER, "A Secret's values are committed to Git unencrypted."
    SECRET_SOURCE_CHANGED = (
        "secret-source-changed",
        WARNING,
        "An existing Secret gets its values from another entry or another secret store.",
    )
    SERVICE_EXPOSED = (
        "service-exposed",
        DANGER,
        "A Service or host becomes reachable from outside the cluster, or from more addresses.",
    )
    SERVICE_OPEN_TO_ALL = (
        "service-open-to-all",
        DANGER,
        "A load balancer or Ingress becomes internet-facing or stops restricting who can connect.",
    )
    SETTING_NOT_APPLIED = (
        "setting-not-applied",
        DANGER,
        "A setting takes effect only when a Service, volume, database or pod is created. This is a warning, "
        "unless a load balancer can be missing, refused, or public by mistake.",
    )
    SIDECARS_OUTDATED = "sidecars-outdated", NOTICE, "Istio changes its version, and pods keep the old proxy."
    SNAPSHOT_WITHOUT_HOOK = (
        "snapshot-without-hook",
        DANGER,
        "Backups lose the hook that makes a volume consistent before its snapshot.",
    )
    STANDBY_PROMOTED = "standby-promoted", WARNING, "A PostgreSQL standby starts to accept writes."
    SYNC_DEADLOCK = (
        "sync-deadlock",
        DANGER,
        "Argo CD waits for an object that needs another object from a later sync phase or wave.",
    )
    SYNC_NOT_STARTED = "sync-not-started", WARNING, "Only hooks change, so Argo CD starts no sync."
    TLS_WEAKENED = (
        "tls-weakened",
        DANGER,
        "Connections are no longer encrypted, or certificates are no longer verified.",
    )
    TRAFFIC_DENIED = (
        "traffic-denied",
        WARNING,
        "A new policy denies a namespace's traffic, or an allow rule or a ServiceAccount's last entry in "
        "`consensus.rights` is deleted while its clients run, or etcd starts to enforce that list.",
    )
    UPGRADE_UNSUPPORTED = (
        "upgrade-unsupported",
        DANGER,
        "An add-on or PostgreSQL changes its version in a way that its project does not support.",
    )
    VALUES_FILE_MISSING = (
        "values-file-missing",
        WARNING,
        "Argo CD skips a Helm values file that does not exist.",
    )
    TEMPLATE_NOT_RENDERED = (
        "template-not-rendered",
        WARNING,
        "A new Helm expression reaches the cluster as literal text.",
    )
    VALUE_UNUSED = (
        "value-unused",
        WARNING,
        "A new or changed Helm value has no effect, or a chart no longer reads an existing one.",
    )
    VMS_UNPROTECTED = "vms-unprotected", DANGER, "VMs are no longer replicated to another region."
    VOLUME_ADDED = (
        "volume-added",
        WARNING,
        "Prometheus or PostgreSQL gets more pods, and each one needs its own volume.",
    )
    VOLUME_REPLACED = "volume-replaced", DANGER, "Pods stop using a persistent volume."
    VOLUME_SMALLER = "volume-smaller", DANGER, "The requested size of a volume is reduced."
    VOLUMES_DELETED_LATER = (
        "volumes-deleted-later",
        DANGER,
        "Volumes or snapshots are no longer retained when their owner is deleted.",
    )
    WEAKER_POD_SECURITY = "weaker-pod-security", DANGER, "A namespace enforces a weaker Pod Security level."
    WORKLOAD_REMOVED = "workload-removed", WARNING, "A workload is deleted, and its pods stop."
    ZONE_LOSS_BLOCKS_WRITES = (
        "zone-loss-blocks-writes",
        WARNING,
        "PostgreSQL would stop accepting writes if one of three zones failed.",
    )

    def __new__(cls, id: str, severity: Severity, doc: str) -> Self:
        rule = str.__new__(cls, id)
        rule._value_ = id
        rule.severity = severity
        rule.doc = doc
        return rule


RISK_DOCS: Final[Mapping[str, str]] = {rule.value: rule.doc for rule in RiskRule}
