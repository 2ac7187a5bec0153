"""Every Prometheus metric that the runtime exports.

The exporting code, alerts, dashboards, autoscalers and `docs/reference/metrics.md` all use these definitions.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Final, Literal

from charts_py.contract import names

Kind = Literal["counter", "gauge", "histogram"]


@dataclass(frozen=True, kw_only=True)
class Metric:
    app: str
    """The `app` label of the workload that exports the metric."""
    name: str
    """The metric name. It ends with a base unit, such as seconds or bytes."""
    kind: Kind
    help: str
    labels: tuple[str, ...] = ()
    details: str = ""
    """Markdown that follows `help` in `docs/reference/metrics.md`. Links are relative to that page."""

    @property
    def buckets(self) -> str:
        if self.kind != "histogram":
            raise ValueError(f"{self.name} is a {self.kind}, not a histogram, so it has no buckets")
        return f"{self.name}_bucket"

    @property
    def series(self) -> tuple[str, ...]:
        """The names of the metric's time series in Prometheus."""
        return (self.buckets, self.count, f"{self.name}_sum") if self.kind == "histogram" else (self.name,)

    @property
    def count(self) -> str:
        """The name of the series that counts a histogram's observations."""
        if self.kind != "histogram":
            raise ValueError(f"{self.name} is a {self.kind}, not a histogram, so it has no _count series")
        return f"{self.name}_count"


_APP_BY_PREFIX: Final = {
    "http": names.API,
    "novacron_api": names.API,
    "novacron_consensus": names.CONSENSUS,
    "novacron_dwcp": names.DWCP,
    "novacron_operator": names.OPERATOR,
    "novacron_region": names.OPERATOR,
    "novacron_backup": names.OPERATOR,
    "novacron_drill": names.OPERATOR,
}


def _metric(kind: Kind, name: str, help: str, *labels: str, details: str = "") -> Metric:
    (app,) = (app for prefix, app in _APP_BY_PREFIX.items() if name.startswith(f"{prefix}_"))
    return Metric(app=app, name=name, kind=kind, help=help, labels=labels, details=details)


_counter: Final = partial(_metric, "counter")
_gauge: Final = partial(_metric, "gauge")
_histogram: Final = partial(_metric, "histogram")

HTTP_REQUESTS: Final = _counter(
    "http_requests_total",
    "HTTP requests served, excluding health probes.",
    "method",
    "code",
    details="The autoscaler reads its rate as `http_requests_per_second`.",
)
STORE_UNAVAILABLE: Final = _counter(
    "novacron_api_store_away_total",
    "Responses with status 502 or 503 caused by an unavailable replica store.",
    details="The error budget excludes them.",
)
FAILING_REPLICATIONS: Final = _gauge(
    "novacron_api_failing_copies",
    "Replication jobs that are being retried or that failed in the last day. One API pod reports the "
    "count, and the others report 0.",
    details="A value above 0 triggers [NovaCronCopiesFail](../runbooks/transfers.md#novacroncopiesfail).",
)
REFUSED_REQUESTS: Final = _counter(
    "novacron_api_refused_requests_total",
    "Requests rejected by authentication or authorization. `reason` is `no-token`, `unknown-token`, "
    "`ended-token` (expired) or `role`.",
    "reason",
)
TOKEN_EXPIRY: Final = _gauge(
    "novacron_api_token_end_timestamp_seconds",
    "Expiry time of an API token. Absent for tokens that do not expire.",
    "name",
)
HTTP_DURATION: Final = _histogram(
    "http_request_duration_seconds",
    "Time from the first byte of a request to the last byte of its response.",
    "method",
    details="For disk downloads, the time ends at the first byte of the response. Disk image uploads are "
    "not measured.",
)
HAS_LEADER: Final = _gauge(
    "novacron_consensus_has_leader",
    "1 if the etcd member has a leader, otherwise 0. Without a quorum, all members report 0.",
)
COMMIT_DURATION: Final = _histogram(
    "novacron_consensus_commit_duration_seconds",
    "Time from receiving a client's write to committing it.",
)
LEADER_CHANGES: Final = _counter(
    "novacron_consensus_leader_changes_total", "etcd leader changes seen by this member."
)
QUORUM_HELD: Final = _gauge(
    "novacron_consensus_quorum_held",
    "1 if the etcd cluster has a leader and a majority of its voters is reachable, otherwise 0.",
)
MEMBERS: Final = _gauge(
    "novacron_consensus_members",
    "etcd members. `role` is `voter` or `learner`, and `reachable` is `yes` or `no`.",
    "role",
    "reachable",
)
LAG: Final = _gauge(
    "novacron_consensus_lag_entries",
    "Number of Raft entries by which a member lags behind the leader.",
    "member",
)
DATABASE_SIZE: Final = _gauge(
    "novacron_consensus_database_bytes", "Size of the member's etcd database on disk."
)
DATABASE_IN_USE: Final = _gauge(
    "novacron_consensus_database_used_bytes",
    "Bytes of the etcd database that are in use. Defragmentation reclaims the rest.",
)
DATABASE_LIMIT: Final = _gauge(
    "novacron_consensus_database_limit_bytes",
    "Size limit of the etcd database. At this size, etcd rejects all writes except deletions.",
)
LAST_SNAPSHOT: Final = _gauge(
    "novacron_consensus_last_snapshot_timestamp_seconds",
    "Time of the member's last verified snapshot.",
    details="Absent until the member takes its first snapshot.",
)
MEMORY_KILLS: Final = _counter(
    "novacron_consensus_memory_kills_total",
    "Processes killed by the kernel's out-of-memory (OOM) killer since the container started.",
)
CONSENSUS_CERTIFICATE_EXPIRY: Final = _gauge(
    "novacron_consensus_certificate_end_timestamp_seconds",
    "Expiry time of the member's certificate or its CA, whichever is earlier.",
    details="Absent without TLS.",
)
HEARTBEAT: Final = _gauge("novacron_consensus_heartbeat_seconds", "Current Raft heartbeat interval.")
ELECTION: Final = _gauge("novacron_consensus_election_timeout_seconds", "Current Raft election timeout.")
PEER_RTT: Final = _gauge(
    "novacron_consensus_peer_rtt_seconds",
    "Median of the recent round-trip times to another member.",
    "member",
)
PACKET_LOSS: Final = _gauge(
    "novacron_dwcp_packet_loss_ratio",
    "Fraction of packets that were retransmitted, from 0 to 1.",
    "peer",
    details="Measured over one minute. Absent while no data is being sent.",
)
ENCODED_BLOCKS: Final = _counter("novacron_dwcp_encoded_blocks_total", "Blocks processed by the encoder.")
ENCODING_FAILURES: Final = _counter(
    "novacron_dwcp_encoding_failures_total",
    "Encoded blocks that failed decoding or checksum verification at the receiver and had to be resent.",
)
CONNECTIONS: Final = _gauge(
    "novacron_dwcp_connections",
    "Connections to peer regions. `state` is `healthy` or `degraded`.",
    "peer",
    "state",
    details="A connection is degraded if it loses more than 2% of its packets or is not established within "
    "10 seconds.",
)
STREAMS: Final = _gauge("novacron_dwcp_streams", "Data streams of active transfers.", "peer", "direction")
RTT: Final = _gauge(
    "novacron_dwcp_rtt_seconds",
    "Highest round-trip time among the active transfers, as measured by the kernel.",
    "peer",
)
LOST_STREAMS: Final = _counter(
    "novacron_dwcp_lost_streams_total",
    "Data streams that failed while blocks were in flight.",
    "peer",
    details="The blocks are resent over other streams.",
)
RETRANSMITS: Final = _counter("novacron_dwcp_retransmits_total", "Retransmitted TCP segments.", "peer")
WIRE_BYTES: Final = _counter(
    "novacron_dwcp_wire_bytes_total", "Bytes of DWCP frames, excluding TLS overhead.", "peer", "direction"
)
FILE_BYTES: Final = _counter(
    "novacron_dwcp_file_bytes_total",
    "File bytes that the receiver has stored durably.",
    "peer",
    "direction",
)
BLOCKS: Final = _counter(
    "novacron_dwcp_blocks_total",
    "Blocks transferred. `codec` is `zero`, `raw`, `zstd`, `prefix` or `pages`.",
    "direction",
    "codec",
)
BLOCK_FILE_BYTES: Final = _counter(
    "novacron_dwcp_block_file_bytes_total",
    "Size of the transferred blocks before encoding. Divide by their size on the wire to get the codec's "
    "compression ratio.",
    "direction",
    "codec",
)
BLOCK_WIRE_BYTES: Final = _counter(
    "novacron_dwcp_block_wire_bytes_total",
    "Size of the transferred blocks on the wire, after encoding.",
    "direction",
    "codec",
)
LIMITED_SECONDS: Final = _counter(
    "novacron_dwcp_limited_seconds_total",
    "Transfer time, by the bottleneck that limited the throughput.",
    "direction",
    "limit",
)
TRANSFERS: Final = _counter(
    "novacron_dwcp_transfers_total",
    "Finished transfers. `outcome` is `done`, `failed` or `cancelled`, and `code` is the reason for a "
    "failure.",
    "direction",
    "outcome",
    "code",
    details="If `outcome` is `cancelled`, `code` is `cancelled` when a client stopped the transfer, and "
    "`shutdown` otherwise.",
)
PATH_MTU: Final = _gauge(
    "novacron_dwcp_path_mtu_bytes", "Path MTU to the peer, as reported by the kernel.", "peer"
)
CONFIGURED_MTU: Final = _gauge("novacron_dwcp_configured_mtu_bytes", "MTU set in the agent's configuration.")
RELOAD_FAILURES: Final = _counter(
    "novacron_dwcp_config_reload_failures_total",
    "Failed reloads of changed files. The agent keeps using the last valid version. `what` is `config`, "
    "`certificates` or `token`.",
    "what",
)
DROPPED_CONNECTIONS: Final = _counter(
    "novacron_dwcp_turned_away_total",
    "Connections dropped because too many connections were waiting to authenticate.",
    details="See [Too many connections](node-agent.md#too-many-connections).",
)
DRAINING: Final = _gauge(
    "novacron_dwcp_draining", "1 if the agent is draining and accepts no new transfers, otherwise 0."
)
AGENT_CERTIFICATE_EXPIRY: Final = _gauge(
    "novacron_dwcp_certificate_end_timestamp_seconds",
    "Expiry time of the agent's certificate or its CA, whichever is earlier.",
)
VM_RECOVERY_POINTS: Final = _gauge(
    "novacron_dwcp_vm_copies",
    "Recovery points from which the VM can be started. Absent after the VM is deleted from the replica "
    "store.",
    "vm",
    details="0 from the first attempt until the [initial sync](../guides/vm-replication.md#start-replication)"
    " is complete.",
)
VM_MISSING_REASON: Final = _gauge(
    "novacron_dwcp_vm_copy_missing_info",
    "1 if the VM has no usable recovery point and its last sync failed, with the error in `reason`. "
    "Otherwise absent.",
    "vm",
    "reason",
)
VM_RECOVERY_POINT_TIME: Final = _gauge(
    "novacron_dwcp_vm_copy_timestamp_seconds", "Timestamp of the VM's latest recovery point.", "vm"
)
VM_RECOVERY_POINT_DUE: Final = _gauge(
    "novacron_dwcp_vm_copy_due_timestamp_seconds",
    "Time at which the VM's latest recovery point becomes overdue. Absent if the replication interval is "
    "unknown, if the VM is shut off, or while it is running from a recovery point.",
    "vm",
    details="A recovery point is overdue after three replication intervals. If the host reports no interval, "
    "it is inferred from evenly spaced recovery points.",
)
VM_DAMAGED_COPIES: Final = _gauge(
    "novacron_dwcp_vm_damaged_copies",
    "Recovery points of the VM that are damaged and cannot be used for a failover.",
    "vm",
)
VM_VERIFIED_TIME: Final = _gauge(
    "novacron_dwcp_vm_verified_timestamp_seconds",
    "Time since which all data in the VM's usable recovery points has been verified. Absent until the first "
    "verification completes.",
    "vm",
    details="See [Verify recovery points](../guides/vm-verification.md).",
)
VM_VERIFICATION_DUE: Final = _gauge(
    "novacron_dwcp_vm_verification_due_timestamp_seconds",
    "Time at which the verification of the VM's recovery points becomes overdue.",
    "vm",
    details="Verification is overdue after three times `store.scrub.intervalDays`.",
)
VM_DRILL_TIME: Final = _gauge(
    "novacron_dwcp_vm_drill_held_timestamp_seconds",
    "End time of the last test failover of all VMs in which every VM booted.",
    details="See [Test a whole site](../guides/vm-test-failover.md#test-a-whole-site).",
)
VM_DRILL_DUE: Final = _gauge(
    "novacron_dwcp_vm_drill_due_timestamp_seconds",
    "Deadline for the next successful test failover of all VMs. Absent if no test failovers are required.",
    details="After a failed test, the deadline is the time at which that test ended.",
)
OPERATOR_LEADS: Final = _gauge(
    "novacron_operator_leads", "1 on the operator replica that is the leader, otherwise 0."
)
OPERATOR_RUNS: Final = _counter(
    "novacron_operator_runs_total",
    "Reconciliations. `work` names the task, such as `certificates` or `consensus`, and `outcome` is "
    "`done` or `failed`.",
    "work",
    "outcome",
)
OPERATOR_WRITES: Final = _counter(
    "novacron_operator_writes_total",
    "Writes accepted by the Kubernetes API server. `kind` is the plural resource name.",
    "kind",
)
OPERATOR_WATCHES: Final = _gauge(
    "novacron_operator_watch_up",
    "1 if all watches of a resource kind are working, otherwise 0. Only the leader runs watches.",
    "kind",
)
REGION_READY: Final = _gauge(
    "novacron_region_ready",
    "1 if the region is ready, otherwise 0. Reported only by the operator's leader.",
    "region",
)
REGION_DEGRADED: Final = _gauge(
    "novacron_region_degraded",
    "1 if a component of the region has failed or a rollout has stalled, otherwise 0. Reported only by the "
    "operator's leader.",
    "region",
)
CONSENSUS_REINITIALIZED: Final = _gauge(
    "novacron_region_founded_anew",
    "1 if the etcd cluster was re-initialized without its previous data and you have not accepted the new "
    "cluster, otherwise 0. Reported only by the operator's leader.",
    details="See [Re-initialized etcd cluster](../runbooks/novacron-consensus-founded-anew.md).",
)
ZONES_UNBALANCED: Final = _gauge(
    "novacron_region_zones_unbalanced",
    "1 if the etcd members are not spread evenly over the zones, otherwise 0. Reported only by the "
    "operator's leader.",
)
ISSUED_CERTIFICATE_EXPIRY: Final = _gauge(
    "novacron_operator_certificate_end_timestamp_seconds",
    "Expiry time of a certificate that the operator issued.",
    "secret",
)
VOLUME_NOT_BACKED_UP: Final = _gauge(
    "novacron_backup_volume_missing",
    "1 for each bound PVC whose data is in no recent backup. Absent for a PVC that is excluded on purpose "
    "or newer than the last backup.",
    "claim_namespace",
    "persistentvolumeclaim",
)
BACKUP_CHECK_TIME: Final = _gauge(
    "novacron_backup_check_timestamp_seconds",
    "Time of the last complete check of the volumes' backups, or 0 before the first. Absent if backups are "
    "disabled.",
)
DRILL_PASSED: Final = _gauge(
    "novacron_drill_passed",
    "1 if the last restore test restored and read the latest backup, otherwise 0.",
)
DRILL_START_TIME: Final = _gauge(
    "novacron_drill_begun_timestamp_seconds", "Start time of the last restore test."
)
DRILL_RECOVERY: Final = _gauge(
    "novacron_drill_recovery_seconds",
    "Measured RTO: the time that the last restore test took to restore and read the data. Absent if the "
    "test failed.",
)
DRILL_LOSS: Final = _gauge(
    "novacron_drill_loss_seconds",
    "Measured RPO: the age of the latest backup when the last restore test started. Absent if there was no "
    "backup.",
)
METRICS: Final = tuple(value for value in globals().copy().values() if isinstance(value, Metric))

DEGRADED: Final = "degraded"
"""The `state` label of `CONNECTIONS` for a connection that loses packets or cannot be established."""

HEALTHY: Final = "healthy"
"""The `state` label of `CONNECTIONS` for all other connections."""

TOKEN_WARNING_DAYS: Final = 14
"""How many days before a token expires (`TOKEN_EXPIRY`) the log and an alert warn about it."""

DEGRADED_LOSS_RATIO: Final = 0.02
"""The packet loss ratio (`PACKET_LOSS`) above which a connection counts as degraded and alerts fire."""
