"""Changes to a user's object that have a risk, and the helpers that write and review such changes."""

import yaml

from charts_py.generated_files.git_tree import ChangedFile
from charts_py.review.fleet.files import review_files
from tests.fakes.manifest_changes import lookup

KINDS = {
    "apps/v1": "Deployment StatefulSet",
    "batch/v1": "CronJob Job",
    "v1": "Namespace PersistentVolume PersistentVolumeClaim ResourceQuota Secret Service",
    "admissionregistration.k8s.io/v1": "ValidatingAdmissionPolicyBinding ValidatingWebhookConfiguration",
    "argoproj.io/v1alpha1": "Application ApplicationSet AppProject Rollout",
    "autoscaling/v2": "HorizontalPodAutoscaler",
    "barmancloud.cnpg.io/v1": "ObjectStore",
    "external-secrets.io/v1": "ClusterSecretStore ExternalSecret",
    "karpenter.sh/v1": "NodePool",
    "monitoring.coreos.com/v1": "PrometheusRule",
    "networking.istio.io/v1": "DestinationRule Gateway VirtualService",
    "networking.k8s.io/v1": "Ingress NetworkPolicy",
    "opentelemetry.io/v1beta1": "OpenTelemetryCollector",
    "policy/v1": "PodDisruptionBudget",
    "postgresql.cnpg.io/v1": "Cluster ScheduledBackup",
    "rbac.authorization.k8s.io/v1": "ClusterRole ClusterRoleBinding",
    "redis.redis.opstreelabs.in/v1beta2": "RedisCluster",
    "security.istio.io/v1": "AuthorizationPolicy PeerAuthentication",
    "snapshot.storage.k8s.io/v1": "VolumeSnapshotClass",
    "velero.io/v1": "Restore Schedule",
}
VERSIONS = {kind: version for version, kinds in KINDS.items() for kind in kinds.split()}


def changed_file(kind, old, new, layer="core"):
    """Return a changed file. `old` and `new` are the YAML of the object without its identity, or None."""

    def content(text):
        if text is None:
            return None
        body = yaml.safe_load(text) or {}
        metadata = {"name": "web", "namespace": "shop", **body.pop("metadata", {})}
        return yaml.dump({"apiVersion": VERSIONS[kind], "kind": kind, "metadata": metadata, **body}).encode()

    return ChangedFile(
        path=f"generated/staging/us-east-1/{layer}/own/web.yaml", old=content(old), new=content(new)
    )


def verdict(kind, old, new):
    (result,) = review_files([changed_file(kind, old, new)], lookup)
    return result


def pod(spec):
    return f"spec: {{template: {{spec: {{{spec}}}}}}}"


def container(fields):
    return pod(f"containers: [{{name: web, {fields}}}]")


def annotated(name, value, rest=""):
    return f"metadata: {{annotations: {{{name}: '{value}'}}}}\n{rest}"


def chart(version):
    return f"spec: {{source: {{repoURL: example, chart: cert-manager, targetRevision: {version}}}}}"


def managed_namespace(level):
    labels = f"{{pod-security.kubernetes.io/enforce: {level}}}"
    return f"spec: {{syncPolicy: {{managedNamespaceMetadata: {{labels: {labels}}}}}}}"


def postgres(tag):
    return f"spec: {{imageName: 'postgresql:{tag}'}}"


def postgres_with_volume(tag):
    mount = "{name: data, mountPath: /var/lib/postgresql/data}"
    containers = f"containers: [{{name: db, image: 'postgres:{tag}', volumeMounts: [{mount}]}}]"
    return pod(f"{containers}, volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}]")


def prometheus(settings):
    values = f"prometheus: {{prometheusSpec: {{{settings}}}}}"
    return f"spec: {{source: {{helm: {{valuesObject: {{{values}}}}}}}}}"


def claim_template(name):
    return f"spec: {{volumeClaimTemplates: [{{metadata: {{name: {name}}}}}]}}"


def role(verbs, more=""):
    return f"rules: [{{apiGroups: [''], resources: [secrets], verbs: {verbs}, {more}}}]"


OPTIONS, HOOK = "argocd.argoproj.io/sync-options", "argocd.argoproj.io/hook"
BLOCK = "{name: block, match: [{uri: {prefix: /admin}}], directResponse: {status: 403}}"
CATCH_ALL = "{name: rest, route: [{destination: {host: web}}]}"
NON_ROOT = "securityContext: {runAsNonRoot: true}"
POD_WITH_PVC = pod("volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]")
LOAD_BALANCER = "spec: {type: LoadBalancer}"
IGNORES_MANAGED_FIELDS = """
spec:
  syncPolicy: {syncOptions: [ServerSideApply=true, RespectIgnoreDifferences=true]}
  ignoreDifferences: [{kind: Service, jsonPointers: [/metadata/managedFields]}]
"""

RISKY = [
    ("pod-nearer-to-node", "Deployment", None, container("securityContext: {privileged: true}")),
    ("pod-nearer-to-node", "Deployment", None, pod("hostPID: true")),
    ("pod-nearer-to-node", "Deployment", container(""), pod("volumes: [{name: a, hostPath: {path: /}}]")),
    ("pod-nearer-to-node", "Rollout", "", container("securityContext: {capabilities: {add: [SYS_ADMIN]}}")),
    ("pod-nearer-to-node", "CronJob", None, f"spec: {{jobTemplate: {{{pod('hostNetwork: true')}}}}}"),
    ("pod-nearer-to-node", "OpenTelemetryCollector", "", "spec: {hostNetwork: true}"),
    ("pod-nearer-to-node", "RedisCluster", "", "spec: {redisLeader: {securityContext: {privileged: true}}}"),
    ("pod-as-root", "Deployment", None, container("securityContext: {runAsUser: 0}")),
    ("pod-as-root", "Deployment", container(NON_ROOT), container("")),
    ("data-deleted", "Cluster", "", None),
    ("data-deleted", "RedisCluster", "", None),
    (
        "data-deleted",
        "StatefulSet",
        "spec: {persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}",
        None,
    ),
    ("data-deleted", "PersistentVolume", "spec: {persistentVolumeReclaimPolicy: Delete}", None),
    ("data-deleted", "Application", "metadata: {finalizers: [resources-finalizer.argocd.argoproj.io]}", None),
    ("data-deleted", "ApplicationSet", "", None),
    ("data-deleted", "PersistentVolumeClaim", "", annotated(OPTIONS, "Force=true,Replace=true")),
    ("data-deleted", "Namespace", annotated(OPTIONS, "Prune=confirm"), None),
    ("volume-smaller", "Cluster", "spec: {storage: {size: 100Gi}}", "spec: {storage: {size: 10Gi}}"),
    ("volume-replaced", "Deployment", POD_WITH_PVC, pod("volumes: [{name: data, emptyDir: {}}]")),
    ("volumes-deleted-later", "VolumeSnapshotClass", "deletionPolicy: Retain", "deletionPolicy: Delete"),
    ("volumes-deleted-later", "Cluster", annotated(OPTIONS, "Prune=false"), ""),
    ("older-version", "Cluster", postgres("17.2"), postgres("17.1")),
    ("older-version", "Application", chart("v1.21.1"), chart("v1.10.0")),
    ("major-version", "Cluster", postgres("16.4"), postgres("17.2")),
    ("major-version", "Deployment", postgres_with_volume("16.4"), postgres_with_volume("17.2")),
    ("object-refused", "Deployment", container("image: 'web:1'"), container("image: 'web::2'")),
    (
        "data-deleted",
        "Application",
        prometheus(""),
        prometheus("storageSpec: {volumeClaimTemplate: {spec: {}}}"),
    ),
    (
        "volume-added",
        "Application",
        prometheus("storageSpec: {volumeClaimTemplate: {spec: {}}}"),
        prometheus("replicas: 2, storageSpec: {volumeClaimTemplate: {spec: {}}}"),
    ),
    (
        "volume-replaced",
        "StatefulSet",
        claim_template("data"),
        annotated(OPTIONS, "Force=true,Replace=true", claim_template("disk")),
    ),
    ("apply-fails", "Application", "", IGNORES_MANAGED_FIELDS),
    ("backups-end", "ScheduledBackup", "", None),
    ("backups-end", "Cluster", "spec: {plugins: [{name: barman, isWALArchiver: true}]}", ""),
    ("backups-end", "Schedule", "", "spec: {paused: true}"),
    ("backups-end", "Schedule", "", "spec: {template: {excludedNamespaces: [shop]}}"),
    (
        "backups-out-of-sight",
        "ObjectStore",
        "spec: {configuration: {destinationPath: a}}",
        "spec: {configuration: {destinationPath: b}}",
    ),
    ("backup-restored", "Restore", None, ""),
    ("more-rights", "ClusterRole", None, role("[get]")),
    ("more-rights", "ClusterRole", role("[get]", "resourceNames: [one]"), role("[get]")),
    ("more-rights", "AppProject", "", "spec: {sourceRepos: ['*']}"),
    (
        "more-subjects",
        "ClusterRoleBinding",
        None,
        "roleRef: {name: view}\nsubjects: [{kind: Group, name: 'system:authenticated'}]",
    ),
    ("more-subjects", "ClusterSecretStore", "spec: {conditions: [{namespaces: [shop]}]}", ""),
    (
        "admission-weakened",
        "ValidatingAdmissionPolicyBinding",
        "spec: {validationActions: [Deny]}",
        "spec: {validationActions: [Warn]}",
    ),
    (
        "admission-weakened",
        "ValidatingWebhookConfiguration",
        "webhooks: [{name: a}]",
        "webhooks: [{name: a, failurePolicy: Ignore}]",
    ),
    ("authentication-weakened", "Cluster", None, "spec: {postgresql: {pg_hba: [host all all all trust]}}"),
    ("secret-in-git", "Secret", None, "stringData: {key: plain}"),
    ("secret-in-git", "Secret", "stringData: {key: plain}", "stringData: {key: other}"),
    ("pod-nearer-to-node", "Deployment", container(""), container("ports: [{hostPort: 80}]")),
    ("service-exposed", "Service", None, LOAD_BALANCER),
    ("service-exposed", "Ingress", None, "spec: {rules: [{host: shop.example}]}"),
    ("service-exposed", "RedisCluster", "", "spec: {kubernetesConfig: {service: {serviceType: NodePort}}}"),
    (
        "service-open-to-all",
        "Service",
        annotated("networking.gke.io/load-balancer-type", "Internal", LOAD_BALANCER),
        LOAD_BALANCER,
    ),
    ("policy-open-to-all", "NetworkPolicy", None, "spec: {podSelector: {}, ingress: [{}]}"),
    ("policy-open-to-all", "AuthorizationPolicy", "", "spec: {rules: [{}]}"),
    (
        "policy-removed",
        "NetworkPolicy",
        "spec: {policyTypes: [Ingress, Egress]}",
        "spec: {policyTypes: [Ingress]}",
    ),
    ("policy-removed", "AuthorizationPolicy", "spec: {action: DENY, rules: [{}]}", "spec: {action: DENY}"),
    ("traffic-denied", "NetworkPolicy", None, "spec: {podSelector: {}}"),
    ("mtls-optional", "PeerAuthentication", None, "spec: {portLevelMtls: {'80': {mode: DISABLE}}}"),
    ("tls-weakened", "DestinationRule", "", "spec: {trafficPolicy: {tls: {insecureSkipVerify: true}}}"),
    ("tls-weakened", "Gateway", "spec: {servers: [{tls: {mode: SIMPLE}}]}", "spec: {servers: [{}]}"),
    (
        "route-shadowed",
        "VirtualService",
        f"spec: {{http: [{BLOCK}, {CATCH_ALL}]}}",
        f"spec: {{http: [{CATCH_ALL}, {BLOCK}]}}",
    ),
    (
        "route-shadowed",
        "VirtualService",
        f"spec: {{http: [{BLOCK}, {CATCH_ALL}]}}",
        f"spec: {{http: [{CATCH_ALL}]}}",
    ),
    ("route-removed", "Service", "spec: {selector: {app: a}}", "spec: {selector: {app: b}}"),
    ("route-removed", "VirtualService", "", None),
    ("left-running", "Cluster", annotated(OPTIONS, "Prune=false"), None),
    ("left-running", "Application", chart("v1.21.1"), None),
    ("volumes-deleted-later", "Cluster", annotated(OPTIONS, "Prune=confirm"), ""),
    ("workload-removed", "Application", chart("v1.21.1"), "spec: {source: {directory: {exclude: '*'}}}"),
    ("weaker-pod-security", "Application", "", managed_namespace("privileged")),
    ("weaker-pod-security", "Application", managed_namespace("restricted"), managed_namespace("baseline")),
    ("workload-removed", "Deployment", "", None),
    ("dependency-removed", "ExternalSecret", "", None),
    ("nodes-removed", "NodePool", "", None),
    ("monitoring-removed", "PrometheusRule", "spec: {groups: [{name: a, rules: [{alert: Down}]}]}", ""),
    ("scaled-to-zero", "Deployment", "", "spec: {replicas: 0}"),
    ("scaled-to-zero", "Cluster", "", annotated("cnpg.io/hibernation", "on")),
    ("fewer-pods-at-least", "Cluster", "spec: {instances: 3}", "spec: {instances: 1}"),
    ("capacity-reduced", "HorizontalPodAutoscaler", "spec: {maxReplicas: 9}", "spec: {maxReplicas: 3}"),
    ("capacity-reduced", "ResourceQuota", "spec: {hard: {cpu: '9'}}", "spec: {hard: {cpu: 900m}}"),
    ("downtime-on-update", "Deployment", "", "spec: {strategy: {type: Recreate}}"),
    ("budget-removed", "PodDisruptionBudget", "spec: {minAvailable: 2}", "spec: {minAvailable: 0}"),
    (
        "less-memory",
        "Cluster",
        "spec: {resources: {limits: {memory: 8Gi}}}",
        "spec: {resources: {limits: {memory: 1Gi}}}",
    ),
]
