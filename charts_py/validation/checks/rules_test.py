"""Tests that each rule reports a violation at the right object and field, and reports nothing else."""

import json
from pathlib import Path

import pytest
import yaml

from charts_py.contract.manifest import ObjectId
from charts_py.validation.checks.conftest import CLUSTER, DELETE, EXTERNAL
from charts_py.validation.checks.registry import RULES, run

API = "Deployment.apps novacron/novacron-api"
POD = "spec.template.spec"
CONTAINER = f"{POD}.containers[0]"
VOTERS = "StatefulSet.apps novacron/novacron-consensus"
PVC_TEMPLATE = "spec.volumeClaimTemplates[0]"
JOB, JOB_POD = "CronJob.batch legacy/tidy", "spec.jobTemplate.spec.template"
SERVICE = "Service novacron/novacron-api"
MEMBERS = "Service novacron/novacron-consensus-headless"
SETTINGS = "ConfigMap novacron/settings"
QUOTA = "ResourceQuota novacron/novacron"
HPA = "HorizontalPodAutoscaler.autoscaling novacron/novacron-api-hpa"
VPA = "VerticalPodAutoscaler.autoscaling.k8s.io novacron/novacron-api-vpa"
BUDGET = "PodDisruptionBudget.policy novacron/novacron-consensus"
REGION = "NovaCronRegion.novacron.io novacron/us-east-1"
CRD = "CustomResourceDefinition.apiextensions.k8s.io novacronregions.novacron.io"
WEBHOOK = "spec.conversion.webhook.clientConfig.service"
BINDING = "RoleBinding.rbac.authorization.k8s.io novacron/reader"
CERTIFICATE = "Certificate.cert-manager.io novacron/novacron-api"
INJECTED = "metadata.annotations[cert-manager.io/inject-ca-from]"
SECRET = "ExternalSecret.external-secrets.io novacron/database"
POLICY = "NetworkPolicy.networking.k8s.io novacron/novacron-api"
UNMATCHED_POLICY = "NetworkPolicy.networking.k8s.io novacron/later"
PEER = "spec.ingress[0].from[0]"
INGRESS = "Ingress.networking.k8s.io novacron/public"
BACKEND = "spec.rules[0].http.paths[0].backend.service"
PEER_AUTHENTICATION = "PeerAuthentication.security.istio.io novacron/novacron-consensus"
ACCESS, SOURCE = "AuthorizationPolicy.security.istio.io novacron/novacron-api", "spec.rules[0].from[0].source"
TELEMETRY = "Telemetry.telemetry.istio.io novacron/novacron"
GATEWAY = "Gateway.networking.istio.io novacron/public"
ROUTES, TARGET = (
    "VirtualService.networking.istio.io novacron/novacron-api",
    "spec.http[0].route[0].destination",
)
TRAFFIC = "DestinationRule.networking.istio.io novacron/novacron-api"
POD_MONITOR = "PodMonitor.monitoring.coreos.com novacron/novacron-api"
SERVICE_MONITOR = "ServiceMonitor.monitoring.coreos.com novacron/novacron-api"
DASHBOARD, PANELS = "ConfigMap monitoring/novacron-dashboard-api", "data[novacron-api.json]"
HOURLY = "Schedule.velero.io velero/novacron-hourly-backup"
DAILY = "Schedule.velero.io velero/novacron-daily-full-backup"
HOOK = "spec.template.hooks.resources[0]"
DATABASE = "Cluster.postgresql.cnpg.io novacron/database"
ARCHIVE = "ObjectStore.barmancloud.cnpg.io novacron/archive"
CACHE = "RedisCluster.redis.redis.opstreelabs.in novacron/cache"
ENFORCE = "metadata.labels[pod-security.kubernetes.io/enforce]"
APPARMOR = "container.apparmor.security.beta.kubernetes.io/tidy"
TERM = "preferredDuringSchedulingIgnoredDuringExecution[0].podAffinityTerm"
AFFINITY = f"{POD}.affinity.podAntiAffinity.{TERM}.labelSelector"
CONSENSUS = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "novacron-consensus"}
CONFIG = f"{POD}.volumes[0].configMap"
IMPORTANT, FAST = "PriorityClass.scheduling.k8s.io important", "StorageClass.storage.k8s.io fast"
SNAPSHOT = "VolumeSnapshot.snapshot.storage.k8s.io novacron/before"
MEMBER, MEMBER_NAME = (
    "Service novacron/novacron-consensus-0",
    "spec.selector[statefulset.kubernetes.io/pod-name]",
)
POOLER = "Pooler.postgresql.cnpg.io novacron/database-pooler"
SCHEDULED = "ScheduledBackup.postgresql.cnpg.io novacron/database-scheduledbackup"
EXTERNAL_CLUSTER = {"name": "before", "plugin": {"parameters": {"barmanObjectName": "other"}}}
FAILOVER = "spec.trafficPolicy.loadBalancer.localityLbSetting"
LOCATION = "BackupStorageLocation.velero.io velero/default"
PROJECTED = f"{POD}.volumes[1].projected.sources[0].secret"
SPREAD = f"{POD}.topologySpreadConstraints[0].labelSelector"
ISSUER = "ClusterIssuer.cert-manager.io house"
API_BUDGET = "PodDisruptionBudget.policy novacron/novacron-api"
ESCALATION = f"{CONTAINER}.securityContext.allowPrivilegeEscalation"
SHA = "0" * 64


def labels(**match_labels):
    return {"matchLabels": match_labels}


def budget(**limits):
    return {"selector": labels(app="novacron-consensus"), **limits}


def backup(**fields):
    return {"storageLocation": "default", **fields}


def dashboard(expression):
    return json.dumps({"panels": [{"title": "Is anybody there?", "targets": [{"expr": expression}]}]})


VIOLATIONS = [
    # Identity of objects and list entries
    ("list-entry-repeated", API, f"{CONTAINER}.env[3]", {"name": "LOG_LEVEL", "value": "debug"}),
    (
        "list-entry-repeated",
        API,
        f"{CONTAINER}.ports[2]",
        {"name": "x", "containerPort": 8080, "protocol": "TCP"},
    ),
    ("list-entry-repeated", API, f"{CONTAINER}.volumeMounts[2]", {"name": "tls", "mountPath": "/tls"}),
    ("name-repeated", API, f"{CONTAINER}.ports[1].name", "http"),
    ("restart-policy-invalid", API, f"{POD}.restartPolicy", "Never"),
    ("restart-policy-invalid", JOB, f"{JOB_POD}.spec.restartPolicy", "Always"),
    ("restart-policy-invalid", JOB, f"{JOB_POD}.spec.restartPolicy", DELETE, f"{JOB_POD}.spec"),
    ("name-repeated", API, f"{POD}.initContainers", [{"name": "api"}], f"{CONTAINER}.name"),
    ("name-repeated", SERVICE, "spec.ports[0].name", DELETE),
    ("custom-resource-undefined", CRD, "", DELETE, "kind", REGION),
    ("custom-resource-undefined", REGION, "apiVersion", "novacron.io/v2"),
    ("custom-resource-undefined", CRD, "spec.scope", "Cluster", "metadata.namespace", REGION),
    ("webhook-service-missing", CRD, f"{WEBHOOK}.port", DELETE, WEBHOOK),
    # ConfigMaps and Secrets
    ("config-map-missing", API, f"{CONFIG}.name", "setings", CONFIG),
    ("config-map-missing", SETTINGS, "metadata.namespace", "legacy", CONFIG, API),
    (
        "config-map-missing",
        API,
        f"{CONTAINER}.envFrom[0].configMapRef.optional",
        DELETE,
        f"{CONTAINER}.envFrom[0]",
    ),
    ("config-map-key-missing", API, f"{CONFIG}.items[0].key", "x", CONFIG),
    ("secret-missing", CERTIFICATE, "spec.secretName", "x", PROJECTED, API),
    ("secret-missing", API, f"{POD}.imagePullSecrets[0].name", "registri", f"{POD}.imagePullSecrets[0]"),
    ("secret-missing", SECRET, "metadata.namespace", "legacy", f"{CONTAINER}.env[2].valueFrom", API),
    (
        "secret-key-missing",
        API,
        f"{CONTAINER}.env[2].valueFrom.secretKeyRef.key",
        "x",
        f"{CONTAINER}.env[2].valueFrom",
    ),
    ("issuer-missing", CERTIFICATE, "spec.issuerRef", {"name": "house"}),
    ("issuer-missing", CERTIFICATE, "spec.issuerRef.name", "", "spec.issuerRef"),
    ("issuer-secret-missing", ISSUER, "spec.ca.secretName", "novacron-api-tls"),
    ("secret-made-twice", SECRET, "spec.target.name", "novacron-api-tls"),
    ("secret-store-missing", SECRET, "spec.secretStoreRef.kind", "SecretStore", "spec.secretStoreRef"),
    ("injected-certificate-missing", CRD, INJECTED, "novacron/gone"),
    ("injected-certificate-missing", CRD, INJECTED, "novacron-api"),
    # Dependencies of workloads
    ("service-account-missing", API, f"{POD}.serviceAccountName", "nobody"),
    ("priority-class-missing", IMPORTANT, "", DELETE, f"{POD}.priorityClassName", API),
    ("runtime-class-missing", JOB, f"{JOB_POD}.spec.runtimeClassName", "other"),
    ("volume-missing", API, f"{CONTAINER}.volumeMounts[1].name", "tsl"),
    ("volume-missing", VOTERS, f"{PVC_TEMPLATE}.metadata.name", "x", f"{CONTAINER}.volumeMounts[0].name"),
    ("probe-port-missing", API, f"{CONTAINER}.livenessProbe.httpGet.port", "htpp"),
    ("probe-port-missing", API, f"{CONTAINER}.lifecycle.preStop.httpGet.port", 8082),
    ("workload-selector-mismatch", API, "spec.selector.matchLabels.app", "api", "spec.selector"),
    ("affinity-selects-nothing", API, AFFINITY, labels(app="api")),
    ("topology-spread-selects-nothing", API, SPREAD, labels(app="x")),
    ("stateful-set-service-missing", MEMBERS, "spec.clusterIP", DELETE, "spec.serviceName", VOTERS),
    ("stateful-set-service-missing", MEMBERS, "metadata.namespace", "legacy", "spec.serviceName", VOTERS),
    ("stateful-set-service-missing", MEMBERS, "spec.selector", {"app": "x"}, "spec.serviceName", VOTERS),
    ("storage-class-missing", FAST, "", DELETE, f"{PVC_TEMPLATE}.spec.storageClassName", VOTERS),
    ("volume-attributes-class-missing", VOTERS, f"{PVC_TEMPLATE}.spec.volumeAttributesClassName", "silver"),
    ("persistent-volume-claim-missing", VOTERS, f"{POD}.volumes[0].persistentVolumeClaim.claimName", "x"),
    ("volume-snapshot-class-missing", SNAPSHOT, "spec.volumeSnapshotClassName", "other"),
    ("runtime-port-unknown", API, f"{CONTAINER}.ports[2]", {"name": "debug", "containerPort": 6060}),
    ("runtime-port-missing", API, f"{CONTAINER}.ports[1].protocol", "UDP", f"{POD}.containers"),
    # Workload health
    ("liveness-probe-missing", API, f"{CONTAINER}.livenessProbe", DELETE),
    ("readiness-probe-missing", API, f"{CONTAINER}.readinessProbe", DELETE),
    ("image-untagged", API, f"{CONTAINER}.image", "registry.example:5000/novacron/api"),
    ("image-latest", API, f"{CONTAINER}.image", f"novacron/api:latest@sha256:{SHA}"),
    ("update-loses-capacity", API, "spec.strategy.rollingUpdate.maxUnavailable", 1),
    ("update-loses-capacity", API, "spec.strategy.rollingUpdate.maxUnavailable", "25%"),
    ("update-loses-capacity", API, "spec.strategy.rollingUpdate.maxSurge", 0),
    ("update-loses-capacity", API, "spec.strategy", DELETE, "spec.strategy.rollingUpdate.maxUnavailable"),
    ("update-loses-capacity", API, "spec.strategy.type", "Recreate"),
    ("pre-stop-missing", API, f"{CONTAINER}.lifecycle", DELETE, f"{CONTAINER}.lifecycle.preStop"),
    ("grace-shorter-than-pre-stop", API, f"{POD}.terminationGracePeriodSeconds", 10),
    ("requests-missing", API, f"{CONTAINER}.resources.requests.cpu", DELETE),
    ("requests-missing", API, f"{CONTAINER}.resources.requests.memory", DELETE),
    (
        "memory-limit-missing",
        API,
        f"{CONTAINER}.resources.limits",
        DELETE,
        f"{CONTAINER}.resources.limits.memory",
    ),
    ("limit-below-request", API, f"{CONTAINER}.resources.limits.memory", "127Mi"),
    ("quota-too-small", QUOTA, "spec.hard[requests.cpu]", "10.5"),
    ("quota-too-small", QUOTA, "spec.hard[requests.memory]", "13Gi"),
    ("quota-too-small", QUOTA, "spec.hard[limits.memory]", "26Gi"),
    ("quota-too-small", QUOTA, "spec.hard[pods]", "105"),
    ("quota-too-small", QUOTA, "spec.hard[cpu]", "10.5"),
    # Autoscalers and fields with one owner
    ("scale-target-missing", HPA, "spec.scaleTargetRef.kind", "Rollout", "spec.scaleTargetRef"),
    ("scale-target-missing", VPA, "spec.targetRef.name", "api", "spec.targetRef"),
    ("scale-target-missing", VPA, "spec.targetRef.name", "", "spec.targetRef"),
    ("scale-container-missing", HPA, "spec.metrics[0].containerResource.container", "app"),
    ("replicas-owned-elsewhere", API, "spec.replicas", 20),
    ("replicas-owned-elsewhere", VOTERS, "spec.replicas", 0),
    ("vpa-beside-hpa", VPA, "spec.updatePolicy.updateMode", "Auto"),
    ("vpa-beside-hpa", VPA, "spec.updatePolicy.updateMode", "Initial"),
    ("vpa-beside-hpa", VPA, "spec.updatePolicy.updateMode", DELETE),
    ("hpa-bounds-invalid", HPA, "spec.minReplicas", 101),
    ("api-replicas-out-of-range", HPA, "spec.minReplicas", 2),
    ("api-replicas-out-of-range", HPA, "spec.maxReplicas", 101),
    # Consensus
    *(
        ("consensus-count-invalid", REGION, "spec.dwcp.acp.nodes", wrong)
        for wrong in (0, 2, 4, 13, "5", True)
    ),
    ("quorum-size-wrong", REGION, "spec.dwcp.acp.quorumSize", 2),
    ("consensus-count-unknown", REGION, "", DELETE, "metadata.name", VOTERS),
    ("consensus-pdb-missing", BUDGET, "", DELETE, "spec.selector", VOTERS),
    ("pdb-below-quorum", BUDGET, "spec.maxUnavailable", 3),
    ("pdb-below-quorum", BUDGET, "spec.maxUnavailable", "41%"),
    ("pdb-below-quorum", BUDGET, "spec", budget(minAvailable=2), "spec.minAvailable"),
    ("pdb-below-quorum", BUDGET, "spec", budget(minAvailable="40%"), "spec.minAvailable"),
    ("hpa-on-consensus", HPA, "spec.scaleTargetRef", CONSENSUS),
    # Services and network policies
    ("service-selects-nothing", SERVICE, "spec.selector", {"app": "novacron-ap"}),
    ("service-selects-nothing", MEMBER, MEMBER_NAME, "consensus-0", "spec.selector"),
    ("service-target-port-missing", SERVICE, "spec.ports[0].targetPort", "web"),
    ("service-target-port-missing", SERVICE, "spec.ports[1].protocol", "UDP", "spec.ports[1].targetPort"),
    ("service-target-port-missing", SERVICE, "spec.ports[0].targetPort", DELETE),
    ("pdb-selects-nothing", API_BUDGET, "spec.selector", labels(app="x")),
    ("network-policy-selects-nothing", POLICY, "spec.podSelector", labels(app="other")),
    ("network-policy-selects-nothing", UNMATCHED_POLICY, "metadata.annotations", DELETE, "spec.podSelector"),
    ("network-policy-peer-selects-nothing", POLICY, f"{PEER}.namespaceSelector", labels(name="istio-system")),
    ("network-policy-peer-selects-nothing", POLICY, f"{PEER}.podSelector", labels(istio="x")),
    ("network-policy-port-missing", POLICY, "spec.ingress[0].ports[0].port", "etcd-peer"),
    ("network-policy-port-missing", POLICY, "spec.egress[0].ports[0].port", 9091),
    ("ingress-backend-missing", INGRESS, f"{BACKEND}.port", {"number": 8080}, BACKEND),
    ("ingress-backend-missing", INGRESS, "spec.tls[0].secretName", "other"),
    # Istio
    ("mesh-policy-selects-nothing", PEER_AUTHENTICATION, "spec.selector.matchLabels", {"app": "x"}),
    ("mesh-policy-selects-nothing", GATEWAY, "spec.selector", {"istio": "gateway"}),
    (
        "mesh-policy-port-missing",
        PEER_AUTHENTICATION,
        "spec.portLevelMtls",
        {"80": {}},
        "spec.portLevelMtls.80",
    ),
    ("mesh-policy-port-missing", ACCESS, "spec.rules[0].to[0].operation.ports[0]", "80"),
    ("mesh-principal-missing", ACCESS, f"{SOURCE}.principals[0]", "cluster.local/ns/novacron/sa/gone"),
    ("mesh-principal-missing", ACCESS, f"{SOURCE}.principals[0]", "cluster.local/ns/gone/sa/novacron-api"),
    ("mesh-principal-missing", ACCESS, f"{SOURCE}.principals[0]", "novacron/novacron-api"),
    ("mesh-principal-missing", ACCESS, f"{SOURCE}.namespaces[0]", "gone"),
    ("mesh-target-missing", TELEMETRY, "spec.targetRefs[0].name", "gone", "spec.targetRefs[0]"),
    ("gateway-secret-missing", GATEWAY, "spec.servers[0].tls.credentialName", "novacron-api-tls"),
    ("virtual-service-gateway-missing", ROUTES, "spec.gateways[0]", "istio-system/public"),
    ("virtual-service-gateway-missing", ROUTES, "spec.gateways[0]", "istio-system/"),
    ("virtual-service-host-unserved", ROUTES, "spec.hosts[0]", "api.example.org"),
    ("virtual-service-host-unserved", ROUTES, "spec.gateways", DELETE, "spec.hosts[0]"),
    ("virtual-service-destination-missing", ROUTES, f"{TARGET}.host", "novacron"),
    ("virtual-service-destination-missing", ROUTES, f"{TARGET}.host", "novacron-api.novacron"),
    (
        "virtual-service-destination-missing",
        ROUTES,
        f"{TARGET}.host",
        "novacron-api.legacy.svc.cluster.local",
    ),
    ("virtual-service-port-missing", ROUTES, f"{TARGET}.port.number", 8080, f"{TARGET}.port"),
    ("virtual-service-port-missing", ROUTES, f"{TARGET}.port", DELETE),
    ("virtual-service-subset-missing", ROUTES, f"{TARGET}.subset", "canary"),
    ("destination-rule-host-missing", TRAFFIC, "spec.host", "novacron-api.gone.svc.cluster.local"),
    ("destination-rule-host-missing", TRAFFIC, "spec.host", "*.gone.svc.cluster.local"),
    ("destination-rule-subset-selects-nothing", TRAFFIC, "spec.subsets[0].labels", {"version": "v2"}),
    (
        "destination-rule-failover-without-outlier-detection",
        TRAFFIC,
        "spec.trafficPolicy.outlierDetection",
        DELETE,
        FAILOVER,
    ),
    # Monitoring
    (
        "monitor-selects-nothing",
        POD_MONITOR,
        "spec.namespaceSelector",
        {"matchNames": ["legacy"]},
        "spec.selector",
    ),
    ("monitor-selects-nothing", SERVICE, "metadata.labels", DELETE, "spec.selector", SERVICE_MONITOR),
    ("monitor-port-missing", POD_MONITOR, "spec.podMetricsEndpoints[0].port", "metric"),
    (
        "monitor-port-missing",
        SERVICE,
        "spec.ports[1].name",
        "prom",
        "spec.endpoints[0].port",
        SERVICE_MONITOR,
    ),
    ("monitor-secret-missing", SERVICE_MONITOR, "spec.endpoints[0].tlsConfig.ca.secret.name", "x"),
    ("dashboard-metric-unknown", DASHBOARD, PANELS, dashboard("http_request_total")),
    ("dashboard-metric-unknown", DASHBOARD, PANELS, dashboard("novacron_consensus_quorum_held_bucket")),
    # RBAC
    ("role-missing", BINDING, "roleRef.name", "writer", "roleRef"),
    ("role-missing", BINDING, "roleRef.name", "", "roleRef"),
    ("role-subject-missing", BINDING, "subjects[0].namespace", "legacy", "subjects[0]"),
    ("role-subject-missing", BINDING, "subjects[0].name", "", "subjects[0]"),
    ("role-subject-missing", BINDING, "subjects[1].name", "system:serviceaccounts:gone"),
    # Backups
    ("backup-location-missing", HOURLY, "spec.template.storageLocation", "far"),
    ("backup-location-missing", HOURLY, "spec.template.volumeSnapshotLocations[0]", "far"),
    ("backup-namespace-missing", HOURLY, "spec.template.includedNamespaces[1]", "x"),
    ("backup-selects-nothing", HOURLY, "spec.template.labelSelector", labels(app="gone")),
    *(
        ("backup-copies-members", DAILY, "spec.template", backup(**more), "spec.template.labelSelector")
        for more in (
            {},
            {"includedNamespaces": ["*"]},
            {"includedResources": ["pvc"]},
            {"orLabelSelectors": [labels(app="novacron-consensus")]},
        )
    ),
    ("backup-hook-selects-nothing", HOURLY, f"{HOOK}.labelSelector", labels(app="etcd")),
    ("backup-hook-container-missing", HOURLY, f"{HOOK}.pre[0].exec.container", "etcd"),
    ("backup-credential-missing", LOCATION, "spec.credential.name", "gone"),
    ("backup-minutes-collide", DAILY, "spec.schedule", "5 2 * * *"),
    # Databases
    ("postgresql-reference-missing", POOLER, "spec.cluster.name", "x"),
    ("postgresql-reference-missing", SCHEDULED, "spec.cluster.name", "x"),
    ("postgresql-reference-missing", DATABASE, "spec.plugins[0].parameters.barmanObjectName", "other"),
    (
        "postgresql-reference-missing",
        DATABASE,
        "spec.externalClusters",
        [EXTERNAL_CLUSTER],
        "spec.externalClusters[0].plugin.parameters.barmanObjectName",
    ),
    ("postgresql-reference-missing", DATABASE, "spec.storage.storageClass", "slow"),
    ("postgresql-archive-closed", ARCHIVE, "spec.configuration.s3Credentials.accessKeyId.name", "x"),
    ("redis-reference-missing", CACHE, "spec.redisLeader.redisConfig.additionalRedisConfig", "other"),
    ("redis-reference-missing", CACHE, "spec.kubernetesConfig.redisSecret.name", "other"),
    ("redis-reference-missing", CACHE, "spec.TLS.secret.secretName", "other"),
    # Pod Security
    ("pod-security-restricted", API, ESCALATION, True),
    ("pod-security-baseline", JOB, f"{JOB_POD}.spec.hostNetwork", True),
    ("pod-security-baseline", JOB, f"{JOB_POD}.metadata.annotations[{APPARMOR}]", "unconfined"),
    ("pod-security-level-missing", "Namespace legacy", ENFORCE, None),
    ("pod-security-level-invalid", "Namespace legacy", ENFORCE, "strict"),
]
"""The rule, object, field and new value, followed by the finding's field and object if they differ."""

VALID_CHANGES = [
    ("list-entry-repeated", SERVICE, "spec.ports[2]", {"name": "quic", "port": 80, "protocol": "UDP"}),
    ("list-entry-repeated", POLICY, "spec.egress[0].ports[1]", {"port": 9090}),
    ("config-map-missing", API, CONFIG, {"name": "kube-root-ca.crt"}),
    ("priority-class-missing", API, f"{POD}.priorityClassName", "system-node-critical"),
    ("image-untagged", API, f"{CONTAINER}.image", f"novacron/api@sha256:{SHA}"),
    ("consensus-pdb-missing", BUDGET, "spec.maxUnavailable", 2),
    ("pdb-below-quorum", BUDGET, "spec.maxUnavailable", "40%"),
    ("pdb-below-quorum", BUDGET, "spec", budget(minAvailable=3)),
    ("pdb-below-quorum", BUDGET, "spec", budget(minAvailable="41%")),
    ("hpa-on-consensus", VPA, "spec.targetRef", CONSENSUS),
    ("network-policy-port-missing", POLICY, "spec.egress[0].ports[0]", {"port": 9000, "endPort": 9099}),
    ("network-policy-port-missing", POLICY, "spec.ingress[0].ports[0].port", 15020),
    ("mesh-policy-selects-nothing", PEER_AUTHENTICATION, "metadata.namespace", "istio-system"),
    ("destination-rule-host-missing", TRAFFIC, "spec.host", "*.novacron.svc.cluster.local"),
    (
        "dashboard-metric-unknown",
        DASHBOARD,
        PANELS,
        dashboard("http_request_duration_seconds_bucket + kube_pod_owner + up"),
    ),
    ("role-missing", BINDING, "roleRef", {"kind": "ClusterRole", "name": "system:auth-delegator"}),
    ("backup-copies-members", DAILY, "spec.template", backup(excludedNamespaces=["novacron"])),
    ("backup-copies-members", DAILY, "spec.template", backup(excludedResources=["persistentvolumeclaims"])),
    ("backup-copies-members", DAILY, "spec.template", backup(includedResources=["secrets"])),
]

HINTS = [
    ("config-map-missing", API, f"{CONFIG}.name", "setings", "available: settings"),
    (
        "secret-key-missing",
        API,
        f"{CONTAINER}.env[2].valueFrom.secretKeyRef.key",
        "passwort",
        "available: password",
    ),
    ("webhook-service-missing", CRD, f"{WEBHOOK}.port", DELETE, "no port 443"),
    ("stateful-set-service-missing", MEMBERS, "spec.clusterIP", DELETE, "not headless"),
    ("stateful-set-service-missing", MEMBERS, "spec.selector", {"app": "x"}, "does not select"),
    ("replicas-owned-elsewhere", API, "spec.replicas", 20, HPA),
    ("quorum-size-wrong", REGION, "spec.dwcp.acp.quorumSize", 2, "is 3, not 2"),
    ("service-selects-nothing", SERVICE, "spec.selector", {"app": "novacron-ap"}, "app=novacron-api"),
    ("ingress-backend-missing", INGRESS, f"{BACKEND}.port", {"number": 8080}, "80 (http)"),
    ("gateway-secret-missing", GATEWAY, "spec.servers[0].tls.credentialName", "x", "istio-system/x"),
    ("virtual-service-subset-missing", ROUTES, f"{TARGET}.subset", "canary", "available: stable"),
    ("backup-minutes-collide", DAILY, "spec.schedule", "5 2 * * *", "02:05"),
    (
        "dashboard-metric-unknown",
        DASHBOARD,
        PANELS,
        dashboard("http_request_total"),
        "available: http_requests_total",
    ),
    ("pod-security-restricted", API, ESCALATION, True, "namespace novacron enforces the restricted"),
]
"""The rule, object, field and new value, followed by text that the message must contain."""


def parametrize_cases(cases):
    return pytest.mark.parametrize(
        "case", cases, ids=[f"{case[0]}-{number}" for number, case in enumerate(cases)]
    )


@parametrize_cases(VIOLATIONS)
def test_violation_is_reported_at_the_right_object_and_field(baseline, case):
    rule, item, field, value, *location = case
    baseline.put(item, field, value)
    expected_field, expected_object = [*location, *(field, item)[len(location) :]]
    assert baseline.locations(rule) == [(expected_object, expected_field)]


def reported_fields(baseline):
    return {(each.rule, each.object.name, each.field) for each in baseline.findings()}


@parametrize_cases([case for case in VIOLATIONS if case[1] == API and "strategy" not in case[2]])
def test_rollout_has_the_findings_of_a_deployment(baseline, case):
    baseline.put(*case[1:4])
    expected = reported_fields(baseline)
    deployment = baseline.get(API)
    references = [baseline.get(HPA)["spec"]["scaleTargetRef"], baseline.get(VPA)["spec"]["targetRef"]]
    for each in (deployment, *references):
        each.update(apiVersion="argoproj.io/v1alpha1", kind="Rollout")
    assert reported_fields(baseline) == expected


def test_pod_template_of_a_rollout_is_checked_unless_it_has_a_workload_ref(baseline):
    baseline.add(
        "{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: web, namespace: novacron},"
        " spec: {template: {spec: {containers: [{name: web}]}}}}"
    )
    rollout = "Rollout.argoproj.io novacron/web"
    assert baseline.locations("field-invalid") == [(rollout, f"{CONTAINER}.image")]
    baseline.put(rollout, "spec.workloadRef", baseline.get(HPA)["spec"]["scaleTargetRef"])
    assert baseline.locations("field-invalid") == []


EXAMPLES = yaml.load(Path(__file__).with_name("rule_examples.yaml").read_text(), yaml.CSafeLoader)


def test_every_rule_has_an_example():
    assert {case[0] for case in VIOLATIONS} | EXAMPLES.keys() == {rule.id for rule in RULES}


@pytest.mark.parametrize("rule", EXAMPLES)
def test_example_triggers_its_rule(rule):
    objects = []
    for name, fields in EXAMPLES[rule]:
        item = ObjectId.read(name)
        metadata = {"name": item.name, "namespace": item.namespace}
        objects.append(
            {"apiVersion": f"{item.group}/v1".lstrip("/"), "kind": item.kind, "metadata": metadata, **fields}
        )
    assert rule in {finding.rule for finding in run(CLUSTER, objects, EXTERNAL)}


@parametrize_cases(VALID_CHANGES)
def test_valid_change_has_no_finding(baseline, case):
    rule, item, field, value = case
    baseline.put(item, field, value)
    assert baseline.locations(rule) == []


@parametrize_cases(HINTS)
def test_message_contains_a_helpful_hint(baseline, case):
    rule, item, field, value, hint = case
    baseline.put(item, field, value)
    assert hint in baseline.message(rule)


@pytest.mark.parametrize(
    ("grace", "hook"),
    [
        (60, {"sleep": {"seconds": 60}}),
        (60, {"exec": {"command": ["/bin/sh", "-c", "sleep 59; sleep 1"]}}),
        (None, {"sleep": {"seconds": 30}}),
    ],
)
def test_pre_stop_sleep_that_uses_up_the_grace_period_is_reported(baseline, grace, hook):
    baseline.put(API, f"{POD}.terminationGracePeriodSeconds", grace)
    baseline.put(API, f"{POD}.containers[0].lifecycle.preStop", hook)
    assert baseline.locations("grace-shorter-than-pre-stop") == [
        (API, f"{POD}.terminationGracePeriodSeconds")
    ]


def test_large_init_container_counts_toward_the_quota(baseline):
    init = {"name": "init", "image": "x:1", "resources": {"requests": {"cpu": "1", "memory": "1Mi"}}}
    baseline.put(API, f"{POD}.initContainers", [init])
    assert baseline.locations("quota-too-small") == [
        ("ResourceQuota novacron/novacron", "spec.hard[requests.cpu]")
    ]


def test_duplicate_object_is_reported_regardless_of_api_version(baseline):
    baseline.copy(HPA, "novacron-api-hpa")["apiVersion"] = "autoscaling/v1"
    assert baseline.locations("duplicate-object") == [(HPA, "metadata.name")]


@pytest.mark.parametrize(
    ("kind", "name", "is_valid"),
    [
        ("ConfigMap", "My_Map", False),
        ("ConfigMap", "a..b", False),
        ("ConfigMap", "a" * 254, False),
        ("ConfigMap", "web.shop", True),
        ("Service", "web.shop", False),
        ("Service", "a" * 64, False),
    ],
)
def test_invalid_object_name_is_reported(baseline, kind, name, is_valid):
    baseline.objects.append(
        {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "novacron"}}
    )
    expected = [] if is_valid else [(f"{kind} novacron/{name}", "metadata.name")]
    assert baseline.locations("object-name-invalid") == expected


def test_role_name_may_contain_colons(baseline):
    baseline.add(
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: 'system:Mine'}}"
    )
    assert baseline.locations("object-name-invalid") == []


def test_voter_count_is_checked_for_each_region_of_a_novacron_cluster(baseline):
    baseline.add("""
        apiVersion: novacron.io/v1
        kind: NovaCronCluster
        metadata: {name: production, namespace: novacron}
        spec: {regions: [{name: us-east-1, acp: {nodes: 6}}]}
    """)
    cluster = "NovaCronCluster.novacron.io novacron/production"
    assert baseline.locations("consensus-count-invalid") == [(cluster, "spec.regions[0].acp.nodes")]


def test_single_voter_needs_no_pdb(baseline):
    baseline.put(BUDGET, "", None)
    baseline.put("NovaCronRegion.novacron.io novacron/us-east-1", "spec.dwcp.acp", {"nodes": 1})
    assert baseline.locations("consensus-pdb-missing") == []


def test_object_in_missing_namespace_is_reported(baseline):
    baseline.put("ConfigMap novacron/settings", "metadata.namespace", "novakron")
    assert baseline.locations("namespace-missing") == [("ConfigMap novakron/settings", "metadata.namespace")]


def test_missing_and_unbound_admission_policies_are_reported(baseline):
    binding = "ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io odd-consensus"
    baseline.put(binding, "spec.policyName", "odd")
    fields = [field for _, field in baseline.locations("admission-policy-missing")]
    assert fields == ["metadata.name", "spec.policyName"]


@pytest.mark.parametrize(
    ("version", "kind", "needs_namespace"),
    [
        ("v1", "ConfigMap", True),
        ("batch/v1", "Job", True),
        ("cert-manager.io/v1", "Certificate", True),
        ("cert-manager.io/v1", "ClusterIssuer", False),
        ("rbac.authorization.k8s.io/v1", "ClusterRole", False),
    ],
)
def test_namespaced_object_without_namespace_is_reported(baseline, version, kind, needs_namespace):
    baseline.objects.append({"apiVersion": version, "kind": kind, "metadata": {"name": "mine"}})
    assert len(baseline.locations("namespace-not-given")) == needs_namespace
