"""Define the Prometheus alerts: the expression, duration, text and triage command of each one.

The metrics of NovaCron's own processes are declared in `charts_py.contract`. The others come from
kube-state-metrics, cAdvisor, the kubelet and the add-ons. Velero lists its own in `pkg/metrics/metrics.go`.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.processes import metrics
from charts_py.contract.region import Region
from charts_py.contract.settings.backup_schedules import BackupSchedules
from charts_py.contract.settings.databases import Postgresql
from charts_py.resources.backup.plans import region_plans, resolve_plans
from charts_py.resources.monitoring import add_on_targets, gateway_metrics, service_levels, triage_command
from charts_py.resources.monitoring.alert import Alert
from charts_py.resources.monitoring.backup_alerts import schedule_alerts
from charts_py.resources.monitoring.promql import IN_PLATFORM, quantile, rate, select, series
from charts_py.resources.postgresql.postgresql import synchronous_replication

_rate: Final = partial(rate, window="5m")
_quantile: Final = partial(quantile, window="5m")

_CONTAINER: Final = "namespace, pod, container"


def _by_container(metric: str, matcher: str) -> str:
    return f"max by ({_CONTAINER}) ({select(metric, IN_PLATFORM, matcher)})"


_MEMORY: Final = _by_container("container_memory_working_set_bytes", 'container!=""')
_MEMORY_LIMIT: Final = _by_container("kube_pod_container_resource_limits", 'resource="memory"')
_CPU_USED: Final = select("container_cpu_usage_seconds_total", IN_PLATFORM, 'container!=""')
_CPU_REQUEST: Final = _by_container("kube_pod_container_resource_requests", 'resource="cpu"')
_RESTARTS: Final = select("kube_pod_container_status_restarts_total", IN_PLATFORM)
_OOM_KILLED: Final = _by_container("kube_pod_container_status_last_terminated_reason", 'reason="OOMKilled"')
_CACHED_FILES: Final = _by_container("container_memory_total_active_file_bytes", 'container!=""')
"""The part of the working set that the kernel reclaims before it kills a process. Databases fill their memory
limit with this page cache. Not every kubelet exports the metric.
"""
_PERCENT: Final = "{{ $value | humanizePercentage }}"
_DURATION: Final = "{{ $value | humanizeDuration }}"
_WHERE: Final = "Container {{ $labels.container }} in pod {{ $labels.namespace }}/{{ $labels.pod }}"

_SNAPSHOT_PODS: Final = select(
    "kube_deployment_status_replicas_available",
    f'namespace="{names.NAMESPACE}"',
    f'deployment="{names.CONSENSUS_BACKUP}"',
)

_DRILL_CREATED: Final = select(
    "kube_cronjob_created", f'namespace="{names.DRILL_NAMESPACE}"', f'cronjob="{names.DRILL}"'
)
_LAST_DRILL: Final = f"{series(metrics.DRILL_START_TIME)} or {_DRILL_CREATED}"

_REDIS_SLOTS: Final = select("redis_cluster_slots_ok", f'job="{names.REDIS}"')
_POSTGRESQL: Final = f'job="{names.POSTGRESQL}"'
_LAST_BASE_BACKUP: Final = select(
    "barman_cloud_cloudnative_pg_io_last_available_backup_timestamp", _POSTGRESQL
)


_STORE_PODS: Final = select(
    "kube_statefulset_status_replicas_ready",
    f'namespace="{names.NAMESPACE}"',
    f'statefulset="{names.DWCP_STORE}"',
)


_WAITING: Final = (
    IN_PLATFORM,
    # Placeholder pods are expected to be pending while other pods use their capacity.
    f'pod!~"{names.SPARE_ROOM}-.+"',
)
_UNREACHABLE_VOTERS: Final = series(metrics.MEMBERS, 'role="voter"', 'reachable="no"')

_VM_POINTS: Final = series(metrics.VM_RECOVERY_POINTS)
_VM_MISSING_REASON: Final = series(metrics.VM_MISSING_REASON)

_GATEWAY_RESPONSES: Final = gateway_metrics.responses(gateway_metrics.ALL_SERVICES)
_GATEWAY_ERRORS: Final = gateway_metrics.responses(gateway_metrics.ALL_SERVICES, gateway_metrics.SERVER_ERROR)
_ISSUED_CERTIFICATE_EXPIRY: Final = select(
    add_on_targets.CERTIFICATE_EXPIRY, f'job="{add_on_targets.CERT_MANAGER_JOB}"'
)
_FAILING_SECRETS: Final = " or ".join(
    select(add_on_targets.EXTERNAL_SECRET_CONDITION, 'condition="Ready"', 'status="False"', ours)
    for ours in (
        f'exported_namespace=~"{names.NAMESPACE}|{names.SYSTEM_NAMESPACE}|{names.ISTIO_NAMESPACE}"',
        # The database credentials in the teams' namespaces.
        f'name=~"({names.PRODUCT}|postgresql|redis)-.+"',
    )
)


def _increased(counter: str) -> str:
    """Return an expression that matches if `counter` increased within the last hour.

    It also matches a new series that starts above 0, because `increase` misses events that occurred before
    the first scrape.
    """
    new_series = f"{counter} unless count_over_time({counter}[15m] offset 1h)"
    return f"sum(increase({counter}[1h])) > 0 or sum({new_series}) > 0"


def _postgresql_writes_blocked(settings: Postgresql) -> Alert:
    needed = synchronous_replication(1 + settings.replicas)["number"]
    return Alert(
        name="NovaCronPostgresqlWritesBlocked",
        app=names.POSTGRESQL,
        severity="critical",
        # Only a primary has replicas. In a standby region, the server that reads the archive has them.
        expression=f"absent({select('cnpg_pg_replication_streaming_replicas', _POSTGRESQL)} >= {needed})",
        for_duration="2m",
        summary="PostgreSQL writes are blocked",
        description="PostgreSQL has no primary, or too few replicas are connected to confirm a commit. "
        "Writes fail or wait.",
        triage_args=triage_command.get_objects("cluster.postgresql.cnpg.io,pods,pvc", names.POSTGRESQL),
    )


def _no_pod_up(app: str) -> str:
    """Return an expression that matches if no pod of `app` can be scraped.

    The app's own metrics are then absent, so the alerts that compare them cannot fire.
    """
    up = select("up", f'job="{app}"')
    return f"absent({up} == 1)"


def _none_reaches(selector: str, minimum: int) -> str:
    """Return an expression that matches if every series is below `minimum`, or there is no series.

    Both cases have the same labels. Otherwise the alert would resolve and start its delay again whenever the
    series appeared or disappeared, for example while kube-state-metrics moves off a lost node.
    """
    return f"absent({selector} >= {minimum})"


_NO_LEADER: Final = _none_reaches(series(metrics.HAS_LEADER), 1)
"""If all members are down, there is no series to compare, so absence counts as having no leader."""

_PROMETHEUS_IS_CUT_OFF: Final = " and ".join(
    f"avg({select('up', job)}) <= 0.5" for job in ('job="apiserver"', f'job="{names.CONSENSUS}"')
)
"""Prometheus reaches no majority of the API servers or of the members, as in a disconnected zone.

It does not match if Prometheus does not scrape the API server.
"""


ALERTS: Final = (
    Alert(
        name="NovaCronApiDown",
        app=names.API,
        severity="critical",
        expression=_no_pod_up(names.API),
        for_duration="5m",
        summary="The regional API is down",
        description="Prometheus cannot reach any API pod. Client requests are probably failing.",
        triage_args=triage_command.get_objects("pods", names.API),
    ),
    Alert(
        name="NovaCronDwcpDown",
        app=names.DWCP,
        severity="critical",
        expression=_no_pod_up(names.DWCP),
        for_duration="5m",
        summary="All DWCP agents are down",
        description="Prometheus cannot reach any DWCP agent. The region probably cannot receive files or VM "
        "recovery points, and its nodes cannot send data.",
        triage_args=triage_command.get_objects("pods", names.DWCP),
    ),
    Alert(
        name="NovaCronOperatorDown",
        app=names.OPERATOR,
        expression=_no_pod_up(names.OPERATOR),
        for_duration="15m",
        summary="The NovaCron operator is down",
        description="Prometheus cannot reach any operator pod. While the operator is down, it does not "
        "renew certificates, add or update etcd members, or expand volumes.",
        triage_args=triage_command.get_objects("pods", names.OPERATOR, names.SYSTEM_NAMESPACE),
    ),
    Alert(
        name="NovaCronNodeLost",
        expression="max by (node) ("
        + select("kube_node_status_condition", 'condition="Ready"', 'status="true"')
        + ") == 0",
        for_duration="5m",
        summary="A node is not ready",
        description="Node {{ $labels.node }} is not ready. Any etcd member or replica store on it stays "
        "down until the node returns or you mark it out of service.",
        triage_args=f"get pods {triage_command.IN_NAMESPACE} -o wide --field-selector spec.nodeName=$NODE",
    ),
    Alert(
        name="NovaCronRegionNotReady",
        app=names.OPERATOR,
        # A rollout that is making progress may take any time. Without a series, the region's state is
        # unknown.
        expression=f"(max({series(metrics.REGION_READY)}) < 1 unless "
        f"max({series(metrics.REGION_DEGRADED)}) < 1) or absent(max({series(metrics.REGION_READY)}))",
        for_duration="15m",
        summary="The region is not ready and is not making progress",
        description="A component has failed, a rollout has stalled, or the operator is not reporting. The "
        "NovaCronRegion status shows the cause.",
        triage_args=triage_command.REGION,
    ),
    Alert(
        name="NovaCronPodNotStarting",
        expression=" or ".join(
            f"max by (namespace, pod) ({select(name, *matchers)}) >= 1"
            for name, matchers in (
                ("kube_pod_container_status_waiting_reason", (*_WAITING, 'reason!="CrashLoopBackOff"')),
                ("kube_pod_init_container_status_waiting_reason", (*_WAITING, 'reason!="CrashLoopBackOff"')),
                ("kube_pod_status_unschedulable", _WAITING),
            )
        ),
        for_duration="10m",
        summary="A pod cannot start",
        description="Pod {{ $labels.namespace }}/{{ $labels.pod }} is waiting for a container image, a "
        "Secret, a volume or a node.",
        triage_args=triage_command.POD,
    ),
    Alert(
        name="NovaCronApiErrorRate",
        app=names.API,
        severity="critical",
        expression=_rate(metrics.HTTP_REQUESTS, 'code=~"5.."')
        + f" / {_rate(metrics.HTTP_REQUESTS)} > {service_levels.MAX_ERROR_RATE}",
        for_duration="5m",
        summary=f"More than {service_levels.MAX_ERROR_RATE:.0%} of API requests are failing",
        description=f"{_PERCENT} of API requests in the last 5 minutes failed with a 5xx status.",
        triage_args=triage_command.REGION,
    ),
    Alert(
        name="NovaCronGatewayErrorRate",
        app=gateway_metrics.JOB,
        severity="critical",
        expression=gateway_metrics.total(f"rate({_GATEWAY_ERRORS}[5m])")
        + " / "
        + gateway_metrics.total(f"rate({_GATEWAY_RESPONSES}[5m])")
        + f" > {service_levels.MAX_ERROR_RATE}",
        for_duration="5m",
        summary=f"More than {service_levels.MAX_ERROR_RATE:.0%} of API requests are failing at the gateway",
        description=f"The ingress gateway answered {_PERCENT} of API requests in the last 5 minutes with a "
        "5xx status. This includes requests that never reached an API pod.",
        triage_args=triage_command.get_objects("pods", names.API),
    ),
    Alert(
        name="NovaCronPublicCertificateExpiry",
        app=gateway_metrics.JOB,
        # cert-manager reports 0 for a certificate that it has never issued, which also fires the alert.
        expression=f"min({gateway_metrics.CERTIFICATE_EXPIRY} or {_ISSUED_CERTIFICATE_EXPIRY}) - time() "
        "< 14 * 86400",
        for_duration="15m",
        summary="The API's public certificate expires soon or is not valid",
        description="The certificate of the API's public host expires within 14 days, has expired, or was "
        "never issued. Clients cannot connect without a valid certificate.",
        triage_args=triage_command.CERTIFICATES,
    ),
    Alert(
        name="NovaCronExternalSecretFailing",
        app=add_on_targets.EXTERNAL_SECRETS_JOB,
        # In the scraped series, `namespace` is the namespace of the controller's pod.
        expression=f"max by (namespace, name) (label_replace({_FAILING_SECRETS}, "
        '"namespace", "$1", "exported_namespace", "(.+)")) == 1',
        for_duration="15m",
        summary="An ExternalSecret cannot be synced",
        description="ExternalSecret {{ $labels.namespace }}/{{ $labels.name }} cannot be synced. Its Secret "
        "is missing or keeps its old content, so revoked credentials stay valid.",
        triage_args="get events -n $NAMESPACE --field-selector involvedObject.kind=ExternalSecret",
    ),
    Alert(
        name="NovaCronApiLatency",
        app=names.API,
        expression=f"{_quantile(0.95, metrics.HTTP_DURATION)} > {service_levels.MAX_P95_SECONDS}",
        for_duration="10m",
        summary="API latency is high",
        description=f"The 95th percentile latency of API requests is {_DURATION}.",
        triage_args=f"top pods {triage_command.IN_NAMESPACE} -l 'app in ({names.API},{names.CONSENSUS})'",
    ),
    Alert(
        name="NovaCronCrashLoop",
        expression="max_over_time("
        + select("kube_pod_container_status_waiting_reason", IN_PLATFORM, 'reason="CrashLoopBackOff"')
        + "[5m]) >= 1",
        for_duration="5m",
        summary="A container is crash looping",
        description=f"{_WHERE} exits shortly after every start.",
        triage_args="logs $POD -n $NAMESPACE -c $CONTAINER --previous --tail=50",
    ),
    Alert(
        name="NovaCronConsensusQuorumLost",
        app=names.CONSENSUS,
        severity="critical",
        expression=f"{_NO_LEADER} unless on () ({_PROMETHEUS_IS_CUT_OFF})",
        for_duration="1m",
        summary="etcd has lost its quorum, and the region rejects all writes",
        description="No etcd member has a leader, or Prometheus cannot reach any member. Do not delete any "
        "volumes.",
        triage_args=triage_command.get_objects("pods,pvc", names.CONSENSUS),
    ),
    Alert(
        name="NovaCronConsensusQuorumUnknown",
        app=names.CONSENSUS,
        # The loss of two zones and the control plane looks the same, so a lasting case must page.
        severity="critical",
        expression=f"{_NO_LEADER} and on () ({_PROMETHEUS_IS_CUT_OFF})",
        for_duration="5m",
        summary="A Prometheus replica is cut off from etcd and from the Kubernetes API server",
        description="This replica sees no etcd leader, and reaches at most half of the members. Either its "
        "zone is disconnected and the other zones still accept writes, or most of the region is down.",
        triage_args=triage_command.REGION,
    ),
    Alert(
        name="NovaCronConsensusZonesUnbalanced",
        app=names.OPERATOR,
        expression=f"max({series(metrics.ZONES_UNBALANCED)}) > 0",
        for_duration="15m",
        summary="The etcd members are not spread evenly over the zones",
        description="One zone has too many etcd members. Its loss can stop all writes, and its members may "
        "not be scheduled after a restart. The NovaCronRegion status names the member to move.",
        triage_args=triage_command.REGION,
    ),
    Alert(
        name="NovaCronConsensusFoundedAnew",
        app=names.OPERATOR,
        severity="critical",
        expression=f"max({series(metrics.CONSENSUS_REINITIALIZED)}) > 0",
        for_duration="1m",
        summary="The etcd cluster was re-initialized with no data",
        description="An empty etcd cluster has replaced the previous one. Recover the data from the old "
        "volumes or from a backup. Do not delete any volumes.",
        triage_args="get pv",
    ),
    Alert(
        name="NovaCronConsensusMemberAway",
        app=names.CONSENSUS,
        expression=f"max(sum by (pod) ({_UNREACHABLE_VOTERS})) > 0",
        for_duration="15m",
        summary="An etcd member is unreachable",
        description="A voting etcd member is unreachable. The region now tolerates fewer failures before "
        "it loses its quorum and rejects writes.",
        triage_args=triage_command.REGION,
    ),
    Alert(
        name="NovaCronConsensusCommitLatency",
        app=names.CONSENSUS,
        expression=f"{_quantile(0.99, metrics.COMMIT_DURATION)} > 0.25",
        for_duration="10m",
        summary="etcd commit latency is high",
        description=f"The 99th percentile latency of etcd commits is {_DURATION}. Writes are slow.",
        triage_args=triage_command.grep_logs(
            names.CONSENSUS_CONTAINER, "fdatasync|too long", names.CONSENSUS, since="15m"
        ),
    ),
    Alert(
        name="NovaCronConsensusLeaderElections",
        app=names.CONSENSUS,
        expression=f"max(increase({series(metrics.LEADER_CHANGES)}[1h])) > 4",
        for_duration="5m",
        summary="etcd leader elections are frequent",
        description="The etcd leader changed {{ $value | humanize }} times in the last hour. Each election "
        "briefly pauses writes.",
        triage_args=triage_command.get_objects("pods", names.CONSENSUS),
    ),
    Alert(
        name="NovaCronConsensusSnapshotLate",
        app=names.CONSENSUS,
        # A snapshot is due every hour. A member that has never taken one has no such series.
        expression=f"max by (pod) (time() - {series(metrics.LAST_SNAPSHOT)}) > {2 * 3600} "
        f"or max by (pod) ({series(metrics.HAS_LEADER)}) == 1 "
        f"unless max by (pod) ({series(metrics.LAST_SNAPSHOT)})",
        for_duration="1h",
        summary="An etcd member is not taking snapshots",
        description="etcd member {{ $labels.pod }} has no recent local snapshot to use in a recovery from "
        "quorum loss.",
        triage_args=f"exec $POD {triage_command.IN_NAMESPACE} -c {names.CONSENSUS_CONTAINER} "
        "-- dwcp-runtime consensus snapshot",
    ),
    Alert(
        name="NovaCronConsensusStoreFilling",
        app=names.CONSENSUS,
        # Unused space is reclaimed before the database reaches this size.
        expression=f"max by (pod) ({series(metrics.DATABASE_SIZE)} / {series(metrics.DATABASE_LIMIT)}) > "
        "0.85",
        for_duration="15m",
        summary="The etcd database is almost full",
        description=f"The etcd database on {{{{ $labels.pod }}}} is at {_PERCENT} of its size limit. At the "
        "limit, etcd rejects all writes except deletions.",
        triage_args=f"exec $POD {triage_command.IN_NAMESPACE} -c {names.CONSENSUS_CONTAINER} "
        "-- dwcp-runtime consensus status",
    ),
    Alert(
        name="NovaCronApiTokenExpiry",
        app=names.API,
        expression=f"min by (name) ({series(metrics.TOKEN_EXPIRY)}) - time() < {metrics.TOKEN_WARNING_DAYS} "
        "* 86400",
        for_duration="15m",
        summary="An API token expires soon or has expired",
        description="API token {{ $labels.name }} expires in {{ $value | humanizeDuration }}. Clients that "
        "use an expired token get HTTP 401.",
        triage_args=triage_command.grep_logs(names.API_CONTAINER, "caller-end|ended-token", names.API),
    ),
    Alert(
        name="NovaCronCopiesFail",
        app=names.API,
        expression=f"sum({series(metrics.FAILING_REPLICATIONS)}) > 0",
        # Allow time for a briefly unavailable region to return.
        for_duration="30m",
        summary="Disk image replication is failing",
        description="{{ $value }} replication job(s) have failed or keep being retried. The target regions "
        "do not have the current disk images.",
        triage_args=triage_command.query_store(http_paths.DWCP_TRANSFERS),
    ),
    Alert(
        name="NovaCronConsensusCertificateExpiry",
        app=names.CONSENSUS,
        # cert-manager renews a certificate 30 days before it expires.
        expression=f"min({series(metrics.CONSENSUS_CERTIFICATE_EXPIRY)}) - time() < 14 * 86400",
        for_duration="15m",
        summary="An etcd certificate expires soon",
        description="An etcd member's certificate or its CA expires in {{ $value | humanizeDuration }}. "
        "The members will then be unable to connect to each other.",
        triage_args=triage_command.CERTIFICATES,
    ),
    Alert(
        name="NovaCronVmCopyLate",
        app=names.DWCP,
        expression=f"time() - min by (vm) ({series(metrics.VM_RECOVERY_POINT_DUE)}) > 0",
        for_duration="5m",
        summary="A VM is missing its recovery point objective (RPO)",
        description="The next recovery point of VM {{ $labels.vm }} is overdue by {{ $value | "
        "humanizeDuration }}. A failover would lose all changes since its latest one.",
        triage_args=triage_command.query_store(http_paths.DWCP_RECOVERY_POINTS),
    ),
    Alert(
        name="NovaCronVmCopyMissing",
        app=names.DWCP,
        # The initial sync of a large VM takes a long time, so it has a day unless an attempt fails.
        expression=f"max by (vm) ({_VM_POINTS}) == 0 and on (vm) ({_VM_MISSING_REASON} or "
        f"max by (vm) (max_over_time({_VM_POINTS}[1d])) == 0 and on (vm) "
        f"last_over_time({_VM_POINTS}[1h] offset 1d))",
        for_duration="15m",
        summary="A VM has no recovery point in this region",
        # As a label of the alert, a reason that changes would restart the waiting time.
        description="VM {{ $labels.vm }} has no complete recovery point, so it cannot be failed over to this "
        f"region. {{{{ with printf `{metrics.VM_MISSING_REASON.name}{{vm=%q}}` $labels.vm | query }}}}"
        'The last sync failed: {{ . | first | label "reason" }}{{ else }}No sync has completed for a day.'
        "{{ end }}",
        triage_args=triage_command.query_store(http_paths.DWCP_RECOVERY_POINTS),
    ),
    Alert(
        name="NovaCronVmCopyDamaged",
        app=names.DWCP,
        # Retention may delete the damaged recovery points within minutes, but the storage is still suspect.
        expression=f"max by (vm) (max_over_time({series(metrics.VM_DAMAGED_COPIES)}[1h])) > 0",
        for_duration="5m",
        summary="Recovery points of a VM are damaged",
        description="Verification found {{ $value }} damaged recovery points of VM {{ $labels.vm }}. They "
        "cannot be used for a failover, and the replica store's volume may be failing.",
        triage_args=triage_command.query_store(http_paths.DWCP_RECOVERY_POINTS),
    ),
    Alert(
        name="NovaCronVmVerificationLate",
        app=names.DWCP,
        expression=f"time() - min by (vm) ({series(metrics.VM_VERIFICATION_DUE)}) > 0",
        for_duration="1h",
        summary="Recovery points of a VM have not been verified in time",
        description="The verification of VM {{ $labels.vm }} is overdue by {{ $value | humanizeDuration }}. "
        "Damage to its recovery points could go unnoticed until a failover.",
        triage_args=triage_command.query_store(http_paths.DWCP_RECOVERY_POINTS),
    ),
    Alert(
        name="NovaCronVmDrillLate",
        app=names.DWCP,
        expression=f"time() - max({series(metrics.VM_DRILL_DUE)}) > 0",
        for_duration="5m",
        summary="The VM test failover has failed or is overdue",
        description="The last test failover of all VMs failed, or none has passed within "
        "store.recovery.drillDays. The VMs replicated to this region might not boot in a real "
        "failover.",
        triage_args=triage_command.query_store(http_paths.DWCP_RECOVERY_POINTS),
    ),
    Alert(
        name="NovaCronDwcpCertificateExpiry",
        app=names.DWCP,
        expression=f"min({series(metrics.AGENT_CERTIFICATE_EXPIRY)}) - time() < 14 * 86400",
        for_duration="15m",
        summary="A DWCP agent certificate expires soon",
        description="A DWCP agent's certificate or its CA expires in {{ $value | humanizeDuration }}. "
        "Transfers between this region and other regions will then fail.",
        triage_args=triage_command.CERTIFICATES,
    ),
    Alert(
        name="NovaCronDwcpPacketLoss",
        app=names.DWCP,
        expression=f"avg by (peer) ({series(metrics.PACKET_LOSS)}) > {metrics.DEGRADED_LOSS_RATIO}",
        for_duration="10m",
        summary="Packet loss to another region is high",
        description=f"{_PERCENT} of the packets sent to {{{{ $labels.peer }}}} are lost. Transfers to that "
        "region are slow.",
        triage_args=triage_command.LINKS,
    ),
    Alert(
        name="NovaCronDwcpCompressionFailures",
        app=names.DWCP,
        expression=f"{_rate(metrics.ENCODING_FAILURES)} / {_rate(metrics.ENCODED_BLOCKS)} > 0.01",
        for_duration="10m",
        summary="DWCP blocks are arriving corrupted",
        description=f"{_PERCENT} of blocks fail decoding or checksum verification and are resent. Files "
        "arrive intact, but transfers use more bandwidth.",
        triage_args=triage_command.grep_logs(names.DWCP_CONTAINER, "corrupt", names.DWCP, names.DWCP_STORE),
    ),
    Alert(
        name="NovaCronDwcpConnectionsDegraded",
        app=names.DWCP,
        expression="sum by (peer) ("
        + series(metrics.CONNECTIONS, f'state="{metrics.DEGRADED}"')
        + f") / sum by (peer) ({series(metrics.CONNECTIONS)}) > 0.2",
        for_duration="10m",
        summary="Connections to another region are degraded",
        description=f"{_PERCENT} of the connections to {{{{ $labels.peer }}}} are losing packets or cannot "
        "be established. Transfers to that region are slow or stalled.",
        triage_args=triage_command.LINKS,
    ),
    Alert(
        name="NovaCronDwcpStoreAway",
        app=names.DWCP_STORE,
        severity="critical",
        # The status stays Ready if the node that was lost also ran the only control plane.
        expression=f"{_none_reaches(_STORE_PODS, 1)} or {_no_pod_up(names.DWCP_STORE)}",
        for_duration="10m",
        summary="The replica store is down",
        description="The replica store's pod is not ready or is unreachable. The region cannot receive files "
        "or VM recovery points until the pod is back.",
        triage_args=triage_command.get_objects("pods,pvc", names.DWCP_STORE),
    ),
    Alert(
        name="NovaCronMemoryHigh",
        expression=f"(({_MEMORY} - {_CACHED_FILES}) or {_MEMORY}) / {_MEMORY_LIMIT} > 0.9",
        for_duration="10m",
        summary="A container is close to its memory limit",
        description=f"{_WHERE} is using {_PERCENT} of its memory limit, excluding the page cache. At 100%, "
        "the kernel kills it.",
        triage_args="top pods -n $NAMESPACE --containers --sort-by=memory",
    ),
    Alert(
        name="NovaCronOutOfMemory",
        # If the kernel kills only a child process, Kubernetes reports neither a restart nor a reason. The
        # consensus members count such kills themselves.
        expression=f"max by ({_CONTAINER}) (increase({series(metrics.MEMORY_KILLS)}[1h])) > 0 "
        f"or max by ({_CONTAINER}) (increase({_RESTARTS}[1h])) > 0 and {_OOM_KILLED} == 1",
        for_duration="0m",
        summary="A container ran out of memory",
        description=f"{_WHERE} exceeded its memory limit in the last hour, and the kernel killed one of "
        "its processes.",
        triage_args=triage_command.POD,
    ),
    Alert(
        name="NovaCronCpuHigh",
        expression=f"sum by ({_CONTAINER}) (rate({_CPU_USED}[5m])) / {_CPU_REQUEST} > 0.9",
        for_duration="15m",
        summary="A container is using more than 90% of its CPU request",
        description=f"{_WHERE} is using {_PERCENT} of its CPU request. It can slow down if its node has no "
        "spare CPU.",
        triage_args="top pods -n $NAMESPACE --containers --sort-by=cpu",
    ),
    _postgresql_writes_blocked(Postgresql()),
    Alert(
        name="NovaCronPostgresqlReplicaLag",
        app=names.POSTGRESQL,
        # A replica that receives no changes has nothing to replay, so it reports no lag. A server that
        # follows an archive reports the time since the last commit as lag, which is meaningless.
        expression=f"max by (pod) (({select('cnpg_pg_replication_lag', _POSTGRESQL)} > 300 "
        f"or {select('cnpg_pg_replication_is_wal_receiver_up', _POSTGRESQL)} == 0 "
        f"and on (pod) {select('cnpg_pg_replication_in_recovery', _POSTGRESQL)} == 1) "
        f"unless on (pod) {select('cnpg_collector_replica_mode', _POSTGRESQL)} == 1)",
        for_duration="5m",
        summary="A PostgreSQL replica is lagging",
        description="Replica {{ $labels.pod }} is more than 5 minutes behind the primary or is not "
        "receiving changes. Clients that read from it see stale data.",
        triage_args=f"logs $POD {triage_command.IN_NAMESPACE} -c postgres --tail=50",
    ),
    Alert(
        name="NovaCronPostgresqlArchiveLate",
        app=names.POSTGRESQL_ARCHIVE,
        severity="critical",
        expression="max("
        + select("cnpg_collector_pg_wal_archive_status", _POSTGRESQL, 'value="ready"')
        + f") > 10 or time() - max({_LAST_BASE_BACKUP}) > {30 * 3600}",
        for_duration="30m",
        summary="PostgreSQL archiving is behind",
        description="More than 10 WAL files are waiting to be archived, or the last base backup is more "
        "than 30 hours old. A restore would lose any changes that are not archived.",
        triage_args=f"logs {triage_command.IN_NAMESPACE} -l app={names.POSTGRESQL} -c plugin-barman-cloud "
        "--tail=20 --prefix --ignore-errors",
    ),
    Alert(
        name="NovaCronRedisKeysUnserved",
        app=names.REDIS,
        severity="critical",
        # A server that is outside the Redis cluster sees no slots, so use the highest count.
        expression=_none_reaches(_REDIS_SLOTS, 16384),
        for_duration="2m",
        summary="Some or all Redis keys are unavailable",
        description="A Redis master is down and no replica has taken over, or no server is responding. "
        "Requests for the affected keys fail.",
        triage_args=triage_command.get_objects("rediscluster,pods", names.REDIS),
    ),
    Alert(
        name="NovaCronVolumeSpace",
        app=names.CONSENSUS,
        expression=select("kubelet_volume_stats_available_bytes", IN_PLATFORM)
        + " / "
        + select("kubelet_volume_stats_capacity_bytes", IN_PLATFORM)
        + " < 0.15",
        for_duration="10m",
        summary="A volume is almost full",
        description=f"PVC {{{{ $labels.persistentvolumeclaim }}}} has {_PERCENT} free space. When it is "
        "full, its pod can no longer write data.",
        triage_args="describe pvc $CLAIM -n $NAMESPACE",
    ),
    *schedule_alerts(resolve_plans(BackupSchedules(), position=0)),
    Alert(
        name="NovaCronBackupUploadFailed",
        app=names.CONSENSUS_BACKUP,
        expression=f"{_increased('podVolume_data_upload_failure_total')} "
        f"or {_increased('podVolume_data_upload_cancel_total')}",
        for_duration="1m",
        summary="A backup could not upload volume data",
        description="Velero uploads to object storage failed or were canceled in the last hour. The "
        "affected backups cannot restore those volumes.",
        triage_args=triage_command.get_velero("datauploads", STATUS="phase", NODE="node", WHY="message"),
    ),
    Alert(
        name="NovaCronBackupWithoutConsensus",
        app=names.CONSENSUS_BACKUP,
        severity="critical",
        expression=_none_reaches(_SNAPSHOT_PODS, 1),
        for_duration="15m",
        summary="New backups contain no etcd snapshot",
        description="The pod that takes the etcd snapshot for each backup is not running. Velero still "
        "marks backups as completed, but they cannot restore etcd.",
        triage_args=f"describe pods {triage_command.IN_NAMESPACE} -l app={names.CONSENSUS_BACKUP}",
    ),
    Alert(
        name="NovaCronBackupWithoutVolume",
        app=names.CONSENSUS_BACKUP,
        # Prometheus sets `namespace` to that of the operator's pod.
        expression="max by (namespace, persistentvolumeclaim) (label_replace("
        f'{series(metrics.VOLUME_NOT_BACKED_UP)}, "namespace", "$1", "claim_namespace", "(.+)")) > 0',
        for_duration="30m",
        summary="A volume is in no recent backup",
        description="No recent backup has the data of PVC {{ $labels.namespace }}/"
        "{{ $labels.persistentvolumeclaim }}. If the volume is lost, its current data cannot be restored.",
        triage_args=f"{triage_command.OPERATOR_LOGS} | grep $NAMESPACE/$CLAIM",
    ),
    Alert(
        name="NovaCronBackupCheckFailed",
        app=names.CONSENSUS_BACKUP,
        expression=f"time() - max({series(metrics.BACKUP_CHECK_TIME)}) > 900",
        for_duration="30m",
        summary="The operator cannot check the volumes' backups",
        description="The operator cannot read the volumes or Velero's uploads. A volume could be missing "
        "from the backups without an alert.",
        triage_args=f"{triage_command.OPERATOR_LOGS} | grep backup-coverage",
    ),
    Alert(
        name="NovaCronDrillFailed",
        app=names.DRILL,
        # A running drill has not passed yet, and is stopped after two hours.
        expression=f"max({series(metrics.DRILL_PASSED)}) < 1",
        for_duration="150m",
        summary="The last restore test failed",
        description="The restore test could not restore and read the latest backup. That backup might be "
        "unusable if the region is lost.",
        triage_args=f"describe configmap {names.DRILL} -n {names.DRILL_NAMESPACE}",
    ),
    Alert(
        name="NovaCronDrillMissed",
        app=names.DRILL,
        # Before the first drill, count from the creation of the CronJob.
        expression=f"time() - max({_LAST_DRILL}) > {35 * 86400} or absent({_LAST_DRILL})",
        for_duration="1h",
        summary="No restore test has run for 35 days",
        description="The region's recent backups have not been tested and might not be restorable.",
        triage_args=f"get cronjobs,jobs,pods -n {names.DRILL_NAMESPACE}",
    ),
    *service_levels.ALERTS,
)
"""Every alert, with the thresholds of the default settings."""


def region_alerts(region: Region) -> list[Alert]:
    """Return every alert, with the thresholds of the region's settings."""
    own = [*schedule_alerts(region_plans(region))]
    if region.postgresql is not None:
        own.append(_postgresql_writes_blocked(region.postgresql))
    adjusted = {alert.name: alert for alert in own}
    return [adjusted.get(alert.name, alert) for alert in ALERTS]
