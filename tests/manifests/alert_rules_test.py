"""Evaluate each alert rule with the Prometheus engine, on series that must fire it and series that must not.

The quick variant uses a small program around the engine, which builds in seconds. promtool takes minutes to
build, so only the long tests use it.
"""

import json
import os
import re
import subprocess
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.settings.backup_schedules import BackupSchedules, DailyBackup, HourlyBackup
from charts_py.contract.settings.databases import Postgresql, Redis
from charts_py.contract.settings.platform import Backup, Bucket, Monitoring, Secrets, ServiceMesh
from charts_py.contract.settings.workloads import Api
from charts_py.resources.monitoring import monitoring
from charts_py.resources.monitoring.alerts import ALERTS
from charts_py.validation.checks.rules.monitoring import KNOWN_SERIES, metric_names
from tests.lab import lab
from tests.repository import ROOT, run_program

REGION = lab(
    monitoring=Monitoring(prometheus=True),
    postgresql=Postgresql(),
    redis=Redis(),
    api=Api(host="api.lab.example"),
    service_mesh=ServiceMesh(enabled=True),
    secrets=Secrets(store="company"),
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1")),
    drill=BackupDrill(),
)
POD = 'namespace="novacron", pod="novacron-api-0", container="api"'
API = 'job="novacron-api"'
CONSENSUS = 'job="novacron-consensus"'
REDIS = 'job="novacron-redis"'
DWCP = 'job="novacron-dwcp-network"'
POSTGRESQL = 'job="novacron-postgresql"'
OPERATOR = 'job="novacron-operator"'
MEMBER, STORE = "data-novacron-consensus-0", "data-novacron-dwcp-store-0"
FAILING_FIRST_SYNC = {
    f'novacron_dwcp_vm_copies{{{DWCP}, vm="web 1"}}': "0x30",
    f'novacron_dwcp_vm_copy_missing_info{{{DWCP}, vm="web 1", reason="2 GiB are free"}}': "1x9 stale",
    f'novacron_dwcp_vm_copy_missing_info{{{DWCP}, vm="web 1", reason="1 GiB is free"}}': "_x10 1x20",
}


@dataclass(frozen=True)
class Case:
    """Input series, and the number of alert instances that must be firing at `minute`.

    The series are in promtool's notation, with one value per minute. `_` is a missing value, and `0+60x40`
    starts at 0 and grows by 60 forty times.
    """

    description: str
    series: dict[str, str]
    minute: int = 30
    firing: int = 1


fires, does_not_fire = Case, partial(Case, firing=0)


def buckets(metric: str, job: str, **rates: int) -> dict[str, str]:
    """Return a histogram's series. `le_0_5=50` adds 50 observations of at most 0.5 per minute."""
    bounds = {key.removeprefix("le_").replace("_", "."): rate for key, rate in rates.items()}
    return {
        f'{metric}_bucket{{{job}, le="{"+Inf" if bound == "inf" else bound}"}}': f"0+{rate}x40"
        for bound, rate in bounds.items()
    }


def requests(good: int, bad: int) -> dict[str, str]:
    return {
        f'http_requests_total{{{API}, code="200"}}': f"0+{good}x40",
        f'http_requests_total{{{API}, code="500"}}': f"0+{bad}x40",
    }


def series_of(metric: str, labels: str, *values: str, by: str = "pod") -> dict[str, str]:
    """Return one series per value, distinguished by the label `by`."""
    return {f'{metric}{{{labels}, {by}="{number}"}}': value for number, value in enumerate(values)}


def constant(*values: float) -> tuple[str, ...]:
    return tuple(f"{value}x40" for value in values)


leaders = partial(series_of, "novacron_consensus_has_leader", CONSENSUS)
nodes = partial(series_of, "kube_node_status_condition", 'condition="Ready", status="true"', by="node")


def zone_outage(*api_servers: str, minutes: int = 30) -> dict[str, str]:
    """Return what Prometheus sees if it loses three of five members after ten minutes."""
    lost, returned = f"1x9 0x{minutes - 1} 1x30", f"1x9 stale _x{minutes - 1} 1x30"
    return {
        **leaders(lost, lost, returned, returned, returned),
        **series_of("up", CONSENSUS, "1x40", "1x40", lost, lost, lost),
        **series_of("up", 'job="apiserver"', *api_servers, by="instance"),
    }


def certificates(*days: int, component: str = "consensus") -> dict[str, str]:
    """Return the series of member or agent certificates that expire `days` after the start of the test."""
    job = {"consensus": CONSENSUS, "dwcp": DWCP}[component]
    expiries = constant(*(day * 86400 for day in days))
    return series_of(f"novacron_{component}_certificate_end_timestamp_seconds", job, *expiries)


def token_expiries(**days: int) -> dict[str, str]:
    """Return the series of tokens that expire `days` after the start of the test, as two pods export them."""
    return {
        f'novacron_api_token_end_timestamp_seconds{{{API}, pod="{pod}", name="{name}"}}': f"{day * 86400}x40"
        for pod in range(2)
        for name, day in days.items()
    }


VM_DRILL_DUE = f"novacron_dwcp_vm_drill_due_timestamp_seconds{{{DWCP}}}"


def replication_due(vm: str) -> str:
    """Return the name of the series with the time at which a VM's next recovery point is overdue."""
    return f'novacron_dwcp_vm_copy_due_timestamp_seconds{{{DWCP}, vm="{vm}"}}'


def job_down_cases(job: str) -> tuple[Case, ...]:
    return (
        fires("there is no pod", {}),
        fires("every pod is gone or unresponsive", series_of("up", job, "1x10", "0x40")),
        does_not_fire("one pod of three responds", series_of("up", job, "1x10", "0x40", "1x40")),
    )


def store(ready: str, up: str) -> dict[str, str]:
    return {STORE_PODS: ready, 'up{job="novacron-dwcp-store"}': up}


def connections(healthy: int, degraded: int) -> dict[str, str]:
    return {
        f'novacron_dwcp_connections{{{DWCP}, peer="eu", state="healthy"}}': f"{healthy}x40",
        f'novacron_dwcp_connections{{{DWCP}, peer="eu", state="degraded"}}': f"{degraded}x40",
    }


def encoded(blocks: int, failures: int) -> dict[str, str]:
    return {
        f"novacron_dwcp_encoded_blocks_total{{{DWCP}}}": f"0+{blocks}x40",
        f"novacron_dwcp_encoding_failures_total{{{DWCP}}}": f"0+{failures}x40",
    }


def loss(peer: str, *ratios: float, job: str = DWCP) -> dict[str, str]:
    return series_of("novacron_dwcp_packet_loss_ratio", f'{job}, peer="{peer}"', *constant(*ratios))


def waiting(reason: str) -> dict[str, str]:
    return {f'kube_pod_container_status_waiting_reason{{{POD}, reason="{reason}"}}': "1x40"}


def region(ready: str, degraded: str) -> dict[str, str]:
    labels = f'{{{OPERATOR}, region="lab-1"}}'
    return {f"novacron_region_ready{labels}": ready, f"novacron_region_degraded{labels}": degraded}


def voters(unreachable: str) -> dict[str, str]:
    """Return each of three members' counts of reachable and unreachable voters."""
    return {
        f'novacron_consensus_members{{{CONSENSUS}, pod="{pod}", role="voter", reachable="{flag}"}}': values
        for pod in range(3)
        for flag, values in (("no", unreachable), ("yes", "2x40"))
    }


def unscheduled(pod: str) -> dict[str, str]:
    return {f'kube_pod_status_unschedulable{{namespace="novacron", pod="{pod}"}}': "1x40"}


def memory(used: int, limit: int, cache: int | None = None) -> dict[str, str]:
    """Return a container's memory series. `cache` is the part of `used` that is file cache, if exported."""
    cached = {} if cache is None else {f"container_memory_total_active_file_bytes{{{POD}}}": f"{cache}x40"}
    return {
        **cached,
        f"container_memory_working_set_bytes{{{POD}}}": f"{used}x40",
        f'kube_pod_container_resource_limits{{{POD}, resource="memory"}}': f"{limit}x40",
    }


def cpu(seconds_per_minute: int, cores: int) -> dict[str, str]:
    return {
        f"container_cpu_usage_seconds_total{{{POD}}}": f"0+{seconds_per_minute}x40",
        f'kube_pod_container_resource_requests{{{POD}, resource="cpu"}}': f"{cores}x40",
    }


def volume(free: int, capacity: int, pvc: str = MEMBER) -> dict[str, str]:
    labels = f'{{namespace="novacron", persistentvolumeclaim="{pvc}"}}'
    return {
        f"kubelet_volume_stats_available_bytes{labels}": f"{free}x40",
        f"kubelet_volume_stats_capacity_bytes{labels}": f"{capacity}x40",
    }


def by_schedule(metric: str, **values: str) -> dict[str, str]:
    """Return a Velero metric about the last backup of each schedule."""
    return {f'velero_backup_last_{metric}{{schedule="{SCHEDULES[name]}"}}': values[name] for name in values}


def last_backups(**at: str) -> dict[str, str]:
    """Return each schedule's last success time, and the failure counters that Velero always exports."""
    counted = {f'velero_backup_failure_total{{schedule="{SCHEDULES[name]}"}}': "0x2500" for name in at}
    return by_schedule("successful_timestamp", **at) | counted


def failed_backups(schedule: str, partial_failures: str, last_success: str) -> dict[str, str]:
    """Return the series of a schedule with partial failures, for which Velero still reports success."""
    label = f'{{schedule="{SCHEDULES[schedule]}"}}'
    return {
        f"velero_backup_failure_total{label}": "0x200",
        f"velero_backup_partial_failure_total{label}": partial_failures,
        f"velero_backup_validation_failure_total{label}": "0x200",
        f"velero_backup_last_status{label}": "1x200",
        f"velero_backup_last_successful_timestamp{label}": last_success,
    }


def uploads(failures: str, cancels: str) -> dict[str, str]:
    return {
        'podVolume_data_upload_failure_total{node="a"}': failures,
        'podVolume_data_upload_cancel_total{node="a"}': cancels,
    }


SCHEDULES = {
    "hourly": "novacron-hourly-backup",
    "daily": "novacron-daily-full-backup",
    "far": "novacron-cross-region-backup",
    "theirs": "somebody-elses",
}
SNAPSHOT_PODS = (
    'kube_deployment_status_replicas_available{namespace="novacron", deployment="novacron-consensus-backup"}'
)
REINITIALIZED = f"novacron_region_founded_anew{{{OPERATOR}}}"
WAITING = f"kube_pod_container_status_waiting_reason{{{POD}, "
MISSING_VOLUME = (
    'novacron_backup_volume_missing{job="novacron-operator", namespace="novacron-system", '
    'claim_namespace="shop", persistentvolumeclaim="data"}'
)
BACKUP_CHECK = 'novacron_backup_check_timestamp_seconds{job="novacron-operator"}'
DRILL_PASSED = 'novacron_drill_passed{job="novacron-operator"}'
DRILL_STARTED = 'novacron_drill_begun_timestamp_seconds{job="novacron-operator"}'
DRILLS_SINCE = 'kube_cronjob_created{namespace="novacron-drill", cronjob="novacron-drill"}'
FIVE_WEEKS_AGO = f"-{35 * 86400}x100"
streaming = partial(series_of, "cnpg_pg_replication_streaming_replicas", POSTGRESQL)
lag = partial(series_of, "cnpg_pg_replication_lag", POSTGRESQL)
receives = partial(series_of, "cnpg_pg_replication_is_wal_receiver_up", POSTGRESQL)
replays = partial(series_of, "cnpg_pg_replication_in_recovery", POSTGRESQL)
following = partial(series_of, "cnpg_collector_replica_mode", POSTGRESQL)
wal = partial(series_of, "cnpg_collector_pg_wal_archive_status", f'{POSTGRESQL}, value="ready"')
base_backup = partial(series_of, "barman_cloud_cloudnative_pg_io_last_available_backup_timestamp", POSTGRESQL)
slots = partial(series_of, "redis_cluster_slots_ok", REDIS)
STORE_PODS = 'kube_statefulset_status_replicas_ready{namespace="novacron", statefulset="novacron-dwcp-store"}'
NOW = "0+60x2400"
DURATION = "http_request_duration_seconds"
COMMIT = "novacron_consensus_commit_duration_seconds"
FAILING = f'novacron_api_failing_copies{{{API}, pod="%s"}}'
LEADER_CHANGES = f"novacron_consensus_leader_changes_total{{{CONSENSUS}}}"
MEMBER_POD = 'namespace="novacron", pod="novacron-consensus-0", container="consensus"'
MEMORY_KILLS = f"novacron_consensus_memory_kills_total{{{CONSENSUS}, {MEMBER_POD}}}"
RESTARTS = f"kube_pod_container_status_restarts_total{{{POD}}}"
LAST_TERMINATION = f"kube_pod_container_status_last_terminated_reason{{{POD}, "


def snapshots(*taken: str | None) -> dict[str, str]:
    """Return the time of each member's last snapshot. None means that the member never took one."""
    series = series_of("novacron_consensus_last_snapshot_timestamp_seconds", CONSENSUS, *map(str, taken))
    return leaders(*["1x400"] * len(taken)) | {name: at for name, at in series.items() if at != "None"}


def etcd_database(size: int | str, limit: int) -> dict[str, str]:
    values = size if isinstance(size, str) else f"{size}x40"
    return {
        f'novacron_consensus_database_bytes{{{CONSENSUS}, pod="a"}}': values,
        f'novacron_consensus_database_limit_bytes{{{CONSENSUS}, pod="a"}}': f"{limit}x40",
    }


def gateway_responses(good: str, bad: str) -> dict[str, str]:
    name = 'novacron_gateway_responses_total{service="novacron-api", response_code="%s"}'
    return {name % 200: good, name % 503: bad}


def unready_secret(namespace: str, name: str, values: str) -> dict[str, str]:
    labels = f'namespace="external-secrets", exported_namespace="{namespace}", name="{name}"'
    return {f'externalsecret_status_condition{{{labels}, condition="Ready", status="False"}}': values}


SERVED_CERTIFICATE = 'novacron_gateway_certificate_end_timestamp_seconds{job="novacron-gateway"}'
ISSUED_CERTIFICATE = 'certmanager_certificate_expiration_timestamp_seconds{job="novacron-cert-manager"}'

CASES = {
    "NovaCronGatewayErrorRate": (
        fires("no request reaches a pod", gateway_responses("0x40", "0+60x40")),
        does_not_fire("one in a hundred fails", gateway_responses("0+99x40", "0+1x40")),
        does_not_fire("the replica store restarts", gateway_responses("0+60x40", "0x26 30x14")),
        does_not_fire("there are no requests", gateway_responses("5x40", "5x40")),
    ),
    "NovaCronPublicCertificateExpiry": (
        fires("cert-manager cannot renew it", {ISSUED_CERTIFICATE: f"{13 * 86400}x40"}),
        fires("it was never issued", {ISSUED_CERTIFICATE: "0x40"}),
        fires(
            "the gateway still serves the old one",
            {SERVED_CERTIFICATE: f"{13 * 86400}x40", ISSUED_CERTIFICATE: f"{80 * 86400}x40"},
        ),
        does_not_fire("its renewal is just due", {SERVED_CERTIFICATE: f"{30 * 86400}x40"}),
    ),
    "NovaCronExternalSecretFailing": (
        fires(
            "the same entry is missing for two namespaces",
            unready_secret("novacron", "pull", "1x40") | unready_secret("novacron-system", "pull", "1x40"),
            firing=2,
        ),
        fires("a team's credentials fail", unready_secret("shop", "redis-cart", "1x40")),
        does_not_fire("a team's own ExternalSecret fails", unready_secret("shop", "pull", "1x40")),
        does_not_fire("the secret store is back", unready_secret("novacron", "pull", "1x20 0x20")),
    ),
    "NovaCronApiDown": job_down_cases(API),
    "NovaCronDwcpDown": job_down_cases(DWCP),
    "NovaCronOperatorDown": job_down_cases(OPERATOR),
    "NovaCronApiErrorRate": (
        fires("one request in seven fails", requests(60, 10)),
        does_not_fire("one in a hundred fails", requests(99, 1)),
        does_not_fire("there are no requests", requests(0, 0)),
    ),
    "NovaCronApiErrorBudget": (
        fires("two of a hundred requests fail", requests(98, 2)),
        does_not_fire(
            "two of a hundred requests find the replica store down",
            requests(98, 2) | {f"novacron_api_store_away_total{{{API}}}": "0+2x40"},
        ),
        does_not_fire("one of two thousand fails", requests(1999, 1)),
    ),
    "NovaCronConsensusErrorBudget": (
        fires(
            "no quorum for the last minutes", {f"novacron_consensus_quorum_held{{{CONSENSUS}}}": "1x25 0x15"}
        ),
        does_not_fire("a quorum all the time", {f"novacron_consensus_quorum_held{{{CONSENSUS}}}": "1x40"}),
    ),
    "NovaCronApiLatency": (
        fires(
            "half of the requests take longer than half a second",
            buckets(DURATION, API, le_0_1=10, le_0_5=50, le_1=100, le_inf=100),
        ),
        does_not_fire(
            "one request in a hundred takes longer",
            buckets(DURATION, API, le_0_1=90, le_0_5=99, le_1=100, le_inf=100),
        ),
    ),
    "NovaCronCrashLoop": (
        fires("it crashes", waiting("CrashLoopBackOff")),
        does_not_fire("it is being created", waiting("ContainerCreating")),
    ),
    "NovaCronRegionNotReady": (
        fires("it is broken", region("1x5 0x35", "0x5 1x35")),
        fires("its status is unknown", {}),
        fires("it is broken, and then the operator is lost", region("1x5 0x15 stale", "0x5 1x15 stale")),
        does_not_fire("a slow rollout makes progress", region("0x40", "0x40")),
        does_not_fire("it is ready", region("1x40", "0x40")),
    ),
    "NovaCronPodNotStarting": (
        fires(
            "its image can't be pulled, and the kubelet tries again and again",
            {
                f'{WAITING}reason="ErrImagePull"}}': "1 _x3 1 _x3 1 _x31",
                f'{WAITING}reason="ImagePullBackOff"}}': "_ 1x3 _ 1x35",
            },
        ),
        fires(
            "a Secret is missing for its first container",
            {f'kube_pod_init_container_status_waiting_reason{{{POD}, reason="PodInitializing"}}': "1x40"},
        ),
        fires("it fits on no node", unscheduled("novacron-api-0")),
        does_not_fire(
            "it is a spare pod, or it crashes",
            unscheduled("novacron-spare-room-6c5d-x2x") | waiting("CrashLoopBackOff"),
        ),
    ),
    "NovaCronConsensusFoundedAnew": (
        fires("it has not been acknowledged", {REINITIALIZED: "0x10 1x30"}),
        does_not_fire("it is still the same cluster", {REINITIALIZED: "0x40"}),
    ),
    "NovaCronConsensusMemberAway": (
        fires("one of three is down", voters("0x5 1x35")),
        does_not_fire("its node restarts", voters("0x20 1x5 0x15")),
    ),
    "NovaCronConsensusQuorumLost": (
        fires("every member is gone", {}),
        fires("every member vanished after a while", leaders("1x10", "1x10", "1x10")),
        fires("the remaining members see no leader", leaders("1x10 0x30", "1x10", "1x10")),
        fires("the last member without a leader vanishes", leaders("1x10 0x10 stale"), minute=22),
        does_not_fire("one member of three is gone and one is partitioned", leaders("1x40", "0x40", "1x10")),
        fires("two zones are lost", zone_outage("1x40"), minute=11),
        fires("two zones are lost, and the API server is not scraped", zone_outage(), minute=11),
        fires(
            "all members respond without a leader while the API server is down",
            zone_outage("1x9 0x30") | series_of("up", CONSENSUS, *["1x40"] * 5),
        ),
        does_not_fire("the zone of Prometheus is disconnected", zone_outage("1x9 0x30")),
        does_not_fire("that zone has one of three API servers", zone_outage("1x40", "1x9 0x30", "1x9 0x30")),
        does_not_fire("that zone returns", zone_outage("1x9 0x1 1x30", minutes=3), minute=12),
    ),
    "NovaCronConsensusQuorumUnknown": (
        fires("two zones are lost with the control plane", zone_outage("1x9 0x30"), minute=15),
        does_not_fire("a zone has been disconnected for four minutes", zone_outage("1x9 0x30"), minute=14),
        does_not_fire("the quorum is known to be lost", zone_outage("1x40")),
        does_not_fire("the leader is in view", zone_outage("1x9 0x30") | leaders("1x40")),
    ),
    "NovaCronConsensusZonesUnbalanced": (
        fires("one zone has a majority", {f"novacron_region_zones_unbalanced{{{OPERATOR}}}": "0x10 1x30"}),
        does_not_fire("a member moves", {f"novacron_region_zones_unbalanced{{{OPERATOR}}}": "0x22 1x10"}),
        does_not_fire("the operator is older than the check", {}),
    ),
    "NovaCronConsensusCommitLatency": (
        fires(
            "one commit in ten takes longer than a quarter of a second",
            buckets(COMMIT, CONSENSUS, le_0_1=80, le_0_25=90, le_0_5=100, le_inf=100),
        ),
        does_not_fire(
            "every commit is quick",
            buckets(COMMIT, CONSENSUS, le_0_1=100, le_0_25=100, le_0_5=100, le_inf=100),
        ),
    ),
    "NovaCronConsensusLeaderElections": (
        fires(
            "a leader every five minutes", {LEADER_CHANGES: "0x4 1x4 2x4 3x4 4x4 5x4 6x4 7x4 8x4"}, minute=44
        ),
        does_not_fire("a rollout moves the leader twice", {LEADER_CHANGES: "0x10 1x10 2x20"}, minute=40),
    ),
    "NovaCronConsensusStoreFilling": (
        fires("nine tenths are in use", etcd_database(90, 100)),
        does_not_fire("it is defragmented within minutes", etcd_database("90x10 30x30", 100)),
    ),
    "NovaCronApiTokenExpiry": (
        fires("one token expires in 13 days and another in 80, on both pods", token_expiries(ann=13, ci=80)),
        fires("an expired token is still configured", token_expiries(ann=0)),
        does_not_fire("no token expires soon", token_expiries(ann=15)),
    ),
    "NovaCronCopiesFail": (
        fires(
            "two replication jobs have been failing for an hour",
            {FAILING % "a": "2x60", FAILING % "b": "0x60"},
            minute=40,
        ),
        does_not_fire("a region was down for ten minutes", {FAILING % "a": "0x5 1x10 0x60"}, minute=40),
    ),
    "NovaCronVmCopyLate": (
        fires(
            "one of two VMs has long missed its RPO",
            {replication_due("web-1"): "60x30", replication_due("db"): "86400x30"},
            minute=20,
        ),
        does_not_fire(
            "a recovery point is a minute late", {replication_due("web-1"): "600x11 7200x30"}, minute=20
        ),
    ),
    "NovaCronVmCopyDamaged": (
        fires(
            "retention deletes the damaged recovery points after two minutes",
            {f'novacron_dwcp_vm_damaged_copies{{{DWCP}, vm="web-1"}}': "0x5 3x1 0x30"},
            minute=20,
        ),
        does_not_fire(
            "the damaged recovery points were deleted over an hour ago",
            {f'novacron_dwcp_vm_damaged_copies{{{DWCP}, vm="web-1"}}': "3x5 0x90"},
            minute=80,
        ),
    ),
    "NovaCronVmVerificationLate": (
        fires(
            "no scrub completes",
            {f'novacron_dwcp_vm_verification_due_timestamp_seconds{{{DWCP}, vm="web-1"}}': "600x90"},
            minute=80,
        ),
        does_not_fire(
            "a scrub completes half an hour late",
            {f'novacron_dwcp_vm_verification_due_timestamp_seconds{{{DWCP}, vm="web-1"}}': "600x40 86400x50"},
            minute=80,
        ),
    ),
    "NovaCronVmDrillLate": (
        fires("no drill has passed recently", {VM_DRILL_DUE: "600x30"}, minute=20),
        does_not_fire("the next drill passes in time", {VM_DRILL_DUE: "600x9 86400x30"}, minute=20),
        does_not_fire("drills are not configured", {}, minute=20),
    ),
    "NovaCronVmCopyMissing": (
        does_not_fire(
            "the initial sync takes some hours",
            {f'novacron_dwcp_vm_copies{{{DWCP}, vm="web-1"}}': "0x600 1x1200"},
            minute=1500,
        ),
        fires(
            "the initial sync never completes",
            {f'novacron_dwcp_vm_copies{{{DWCP}, vm="web-1"}}': "0x1800"},
            minute=1500,
        ),
        fires("the first sync keeps failing, for changing reasons", FAILING_FIRST_SYNC, minute=16),
        does_not_fire(
            "a retry succeeds",
            {
                f'novacron_dwcp_vm_copies{{{DWCP}, vm="web-1"}}': "0x5 1x30",
                f'novacron_dwcp_vm_copy_missing_info{{{DWCP}, vm="web-1", reason="busy"}}': "1x5 stale",
            },
        ),
        does_not_fire(
            "the recovery points await verification after a restore",
            {f'novacron_dwcp_vm_copies{{{DWCP}, vm="web-1"}}': "1x1450 0x60"},
            minute=1500,
        ),
    ),
    "NovaCronConsensusCertificateExpiry": (
        fires("one of three certificates expires in 13 days", certificates(80, 13, 80)),
        fires("a certificate has expired", certificates(0)),
        does_not_fire("certificates that are renewed in time", certificates(29, 30, 31)),
    ),
    "NovaCronDwcpCertificateExpiry": (
        fires("one agent of two has the old certificate", certificates(80, 13, component="dwcp")),
        does_not_fire("certificates that are renewed in time", certificates(29, 30, component="dwcp")),
    ),
    "NovaCronDwcpPacketLoss": (
        fires(
            "two peers lose packets, a third doesn't",
            loss("eu", 0.05, 0.03) | loss("ap", 0.04, 0.04) | loss("us", 0.0, 0.0),
            firing=2,
        ),
        fires("the store loses packets", loss("eu", 0.05, job='job="novacron-dwcp-store"')),
        does_not_fire("a single node of many loses packets", loss("eu", 0.05, 0.0, 0.0, 0.0)),
    ),
    "NovaCronDwcpCompressionFailures": (
        fires("one block in twenty", encoded(100, 5)),
        does_not_fire("one block in a thousand", encoded(1000, 1)),
    ),
    "NovaCronDwcpConnectionsDegraded": (
        fires("three of ten", connections(healthy=7, degraded=3)),
        does_not_fire("one of ten", connections(healthy=9, degraded=1)),
    ),
    "NovaCronDwcpStoreAway": (
        fires("its pod is not ready", store(ready="0x40", up="1x40")),
        fires("its StatefulSet is gone", {}),
        fires(
            "its node goes silent, and Prometheus later drops the terminating pod",
            store(ready="1x10 0x30", up="1x9 0x6 stale"),
            minute=20,
        ),
        fires(
            "its node also ran kube-state-metrics, which is replaced",
            store(ready="1x9 stale _x5 0x30", up="1x9 0x30"),
            minute=20,
        ),
        fires("its node also ran the control plane", store(ready="1x40", up="1x9 0x30"), minute=20),
        does_not_fire(
            "its pod moves to another node", store(ready="1x10 0x8 1x20", up="1x10 0x8 1x20"), minute=19
        ),
        does_not_fire(
            "only kube-state-metrics moves", store(ready="1x9 stale _x5 1x30", up="1x40"), minute=20
        ),
    ),
    "NovaCronMemoryHigh": (
        fires("95 % of the limit", memory(95, 100)),
        does_not_fire("half of the limit", memory(50, 100)),
        does_not_fire("95 % of the limit, mostly reclaimable file cache", memory(95, 100, cache=60)),
        fires("95 % of the limit, with hardly any file cache", memory(95, 100, cache=1)),
    ),
    "NovaCronOutOfMemory": (
        fires("etcd was killed but its agent was not", {MEMORY_KILLS: "0x10 1x30"}),
        does_not_fire("nothing was killed", {MEMORY_KILLS: "0x40"}),
        fires(
            "the whole container was killed",
            {RESTARTS: "0x10 1x30", f'{LAST_TERMINATION}reason="OOMKilled"}}': "_x10 1x30"},
        ),
        does_not_fire(
            "it exited for another reason",
            {RESTARTS: "0x10 1x30", f'{LAST_TERMINATION}reason="Error"}}': "_x10 1x30"},
        ),
        does_not_fire(
            "it was killed long ago",
            {RESTARTS: "3x200", f'{LAST_TERMINATION}reason="OOMKilled"}}': "1x200"},
            minute=120,
        ),
    ),
    "NovaCronNodeLost": (
        fires("one node of two is not ready", nodes("1x40", "1x10 0x30")),
        does_not_fire("a node restarted", nodes("1x40", "1x10 0x3 1x30")),
    ),
    "NovaCronConsensusSnapshotLate": (
        fires("one member of two has taken none for hours", snapshots("0+60x400", "0x400"), minute=300),
        fires("one member of two never took one", snapshots("0+60x400", None), minute=300),
        does_not_fire("every member takes snapshots", snapshots("0+60x400", "0+60x400"), minute=300),
    ),
    "NovaCronCpuHigh": (
        fires("95 % of one core", cpu(57, 1)),
        does_not_fire("half of two cores", cpu(60, 2)),
    ),
    "NovaCronPostgresqlWritesBlocked": (
        fires("the primary is gone, and its replicas wait", streaming("3x10", "0x40", "0x40", "0x40")),
        fires("all replicas are gone", streaming("3x10 0x30")),
        fires("one replica is left, and two must confirm", streaming("4x10 1x30")),
        does_not_fire("another server takes over", streaming("3x28", "0x29 2x11", "0x40", "0x40")),
    ),
    "NovaCronPostgresqlReplicaLag": (
        fires(
            "one of three replicas is ten minutes behind",
            lag("0x40", "600x40", "1x40", "0x40") | following(*["0x40"] * 4),
        ),
        does_not_fire(
            "the region that this one follows has had no writes",
            lag("0+60x40", "0+60x40")
            | receives("0x40", "1x40")
            | replays("1x40", "1x40")
            | following("1x40", "1x40"),
        ),
        fires(
            "one of two replicas has lost the primary",
            lag("0x40", "0x40", "0x40")
            | receives("0x40", "1x40", "1x10 0x30")
            | replays("0x40", "1x40", "1x40")
            | following("0x40", "0x40", "0x40"),
        ),
    ),
    "NovaCronPostgresqlArchiveLate": (
        fires("changes can't be archived", wal("0+1x60") | base_backup("0x60"), minute=50),
        fires("the last base backup is two days old", wal("0x2900") | base_backup("0x2900"), minute=2880),
        does_not_fire(
            "the last base backup is a day old", wal("1x1500") | base_backup("0x1500"), minute=1440
        ),
    ),
    "NovaCronRedisKeysUnserved": (
        fires("a master and its replica are gone", slots(*["16384x10 10923x30"] * 4)),
        fires("all servers are gone", {}),
        fires("the remaining server vanishes", slots("16384x10 10923x10 stale"), minute=22),
        does_not_fire("a server has not found its cluster yet", slots("0x40", *["16384x40"] * 5)),
    ),
    "NovaCronVolumeSpace": (
        fires("a tenth is left", volume(10, 100)),
        fires("a tenth is left on two volumes", volume(10, 100) | volume(10, 100, STORE), firing=2),
        does_not_fire("half is left", volume(50, 100)),
    ),
    "NovaCronBackupFailed": (
        fires(
            "one partially failed, and only another schedule has succeeded since",
            failed_backups("hourly", "0x10 1x200", "60x200") | failed_backups("daily", "0x200", "6000x200"),
            minute=100,
        ),
        fires("the very first backup failed", failed_backups("daily", "0x10 1x30", "_x40")),
        does_not_fire(
            "the next one succeeded", failed_backups("hourly", "0x10 1x200", "60x70 4200x130"), minute=100
        ),
        does_not_fire("a foreign schedule failed", failed_backups("theirs", "0x10 1x30", "60x40")),
        does_not_fire("Velero restarted", failed_backups("hourly", "3x10 0x30", "60x40")),
        does_not_fire(
            "its schedule was removed since",
            by_schedule("successful_timestamp", daily="0x200")
            | {
                f'velero_backup_{how}_total{{schedule="{SCHEDULES["daily"]}"}}': "0x10 1x30"
                for how in ("failure", "partial_failure", "validation_failure")
            },
            minute=60,
        ),
    ),
    "NovaCronBackupLate": (
        fires(
            "the hourly backup stopped four hours ago", last_backups(hourly="0x240", daily=NOW), minute=240
        ),
        fires(
            "the daily ones stopped a day and a half ago",
            last_backups(hourly=NOW, daily="0x2400", far="0x2400"),
            minute=2160,
            firing=2,
        ),
        fires("there never was one", {}, minute=95),
        fires("the daily ones have never succeeded", last_backups(hourly=NOW, daily="_x2400"), minute=1900),
        does_not_fire("the daily one is a day old", last_backups(hourly=NOW, daily="0x1500"), minute=1500),
        does_not_fire(
            "Velero still exports a schedule that was removed",
            last_backups(hourly=NOW) | by_schedule("successful_timestamp", far="0x2400"),
            minute=2160,
        ),
    ),
    "NovaCronBackupUploadFailed": (
        fires("one upload was cancelled", uploads("0x40", "0x20 1x20")),
        fires("an agent cancelled one at startup, before its first scrape", uploads("0x40", "_x20 1x20")),
        does_not_fire("the failures were long ago", uploads("3x200", "0x200"), minute=150),
    ),
    "NovaCronBackupWithoutConsensus": (
        fires("its pod can't start", {SNAPSHOT_PODS: "0x40"}),
        fires("its Deployment is gone", {}),
        fires("kube-state-metrics moves in the meantime", {SNAPSHOT_PODS: "1x5 0x15 stale _x2 0x20"}),
        does_not_fire("its pod moves to another node", {SNAPSHOT_PODS: "1x20 0x5 1x20"}),
    ),
    "NovaCronBackupWithoutVolume": (
        fires("a volume is left out", {MISSING_VOLUME: "1x60"}, minute=50),
        fires(
            "two teams use the same name",
            {MISSING_VOLUME: "1x60", MISSING_VOLUME.replace("shop", "blog"): "1x60"},
            minute=50,
            firing=2,
        ),
        does_not_fire("the next upload is slow", {MISSING_VOLUME: "_x30 1x25"}, minute=50),
    ),
    "NovaCronBackupCheckFailed": (
        fires("no check has completed", {BACKUP_CHECK: "0x60"}, minute=50),
        fires("the checks have stopped", {BACKUP_CHECK: "0+60x20 1200x60"}, minute=70),
        does_not_fire("the checks complete", {BACKUP_CHECK: "0+60x60"}, minute=50),
        does_not_fire("the operator is older than the check", {}, minute=50),
    ),
    "NovaCronDrillFailed": (
        fires("the last one did not pass", {DRILL_PASSED: "0x200"}, minute=160),
        does_not_fire("one runs for an hour and passes", {DRILL_PASSED: "1x60 0x60 1x100"}, minute=160),
    ),
    "NovaCronDrillMissed": (
        fires(
            "the last one was five weeks ago",
            {DRILL_STARTED: FIVE_WEEKS_AGO, DRILLS_SINCE: FIVE_WEEKS_AGO},
            minute=70,
        ),
        fires(
            "drills were enabled five weeks ago, and none has run",
            {DRILLS_SINCE: FIVE_WEEKS_AGO},
            minute=70,
        ),
        fires("their CronJob is gone", {}, minute=70),
        does_not_fire(
            "drills were enabled long ago, and one ran this month",
            {DRILL_STARTED: "0x100", DRILLS_SINCE: FIVE_WEEKS_AGO},
            minute=70,
        ),
    ),
}


@pytest.fixture(
    scope="session",
    params=[
        pytest.param("alerts", marks=pytest.mark.validator),
        pytest.param("promtool", marks=pytest.mark.long(seconds=0.5)),
    ],
)
def program(request: pytest.FixtureRequest) -> Path:
    """The program that evaluates rules. `$NOVACRON_PROMTOOL` overrides the path of promtool."""
    name: str = request.param
    override = os.environ.get("NOVACRON_PROMTOOL") if name == "promtool" else None
    path = Path(override or ROOT / ".novacron" / "bin" / name)
    if not path.is_file():
        pytest.fail(f"{path} is missing; run `python tools/build.py {name}`", pytrace=False)
    return path


@pytest.fixture(scope="session")
def rules(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_rules(REGION, tmp_path_factory.mktemp("rules"))


def write_rules(region, directory):
    """Write the region's rule file. The spec of a PrometheusRule has the format that Prometheus reads."""
    path = directory / "rules.json"
    (rule,) = (obj for obj in monitoring.manifests(region) if obj["kind"] == "PrometheusRule")
    path.write_text(json.dumps(rule["spec"]), encoding="utf-8")
    return path


def expected(alert: str, firing: int) -> list[dict[str, Any]]:
    (severity,) = (each.severity for each in ALERTS if each.name == alert)
    labels = f'{{environment="lab", region="lab-1", severity="{severity}"}}'
    return [{"labels": labels, "value": firing}] if firing else []


def evaluate(
    program: Path, directory: Path, rules: Path, alert: str, case: Case, samples: list[dict[str, Any]]
) -> subprocess.CompletedProcess[str]:
    """Run a rule test that expects no alerts at minute 0, and `samples` at the minute of the case."""
    spec = json.loads(rules.read_text(encoding="utf-8"))
    for group in spec["groups"]:
        # The rules are independent, and evaluating all of them is slow.
        group["rules"] = [rule for rule in group["rules"] if rule["alert"] == alert]
    (directory / "rule.json").write_text(json.dumps(spec), encoding="utf-8")
    # An alert that lacks a label used in its annotations would have a gap in its text, so it does not count.
    (rule,) = (rule for group in spec["groups"] for rule in group["rules"])
    used_labels = sorted(set(re.findall(r"\$labels\.(\w+)", str(rule["annotations"]))))
    matchers = [f'alertname="{alert}"', 'alertstate="firing"', *(f'{label}!=""' for label in used_labels)]
    firing = f"ALERTS{{{', '.join(matchers)}}}"
    counted = f"count by (environment, region, severity) ({firing})"
    test = {
        "name": case.description,
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in case.series.items()],
        "promql_expr_test": [
            {"expr": counted, "eval_time": "0m", "exp_samples": []},
            {"expr": counted, "eval_time": f"{case.minute}m", "exp_samples": samples},
        ],
    }
    test_file = {"rule_files": [str(directory / "rule.json")], "evaluation_interval": "1m", "tests": [test]}
    (directory / "test.json").write_text(json.dumps(test_file), encoding="utf-8")
    return run_program(program, "test", "rules", str(directory / "test.json"))


@pytest.mark.parametrize(
    ("alert", "case"),
    [
        pytest.param(alert, case, id=f"{alert}: {case.description}")
        for alert, cases in CASES.items()
        for case in cases
    ],
)
def test_alert_fires_only_for_its_cause_and_only_after_its_delay(alert, case, program, rules, tmp_path):
    result = evaluate(program, tmp_path, rules, alert, case, expected(alert, case.firing))
    assert result.returncode == 0, result.stdout + result.stderr


RARE_SCHEDULES = BackupSchedules(
    hourly=HourlyBackup(schedule="0 */6 * * *"), daily=DailyBackup(schedule="20 2 * * 1-6")
)
RARE_SCHEDULE_CASES = {
    "NovaCronBackupLate": (
        does_not_fire("the next backup is still running", last_backups(hourly="0x600"), minute=420),
        fires("a backup was missed", last_backups(hourly="0x600"), minute=545),
        does_not_fire("the first backup is still running", last_backups(hourly="_x600"), minute=420),
        fires("the first backup was missed", last_backups(hourly="_x600"), minute=545),
        fires("Velero exports nothing", {}, minute=95),
        does_not_fire(
            "Saturday's backup is 36 hours old", last_backups(hourly=NOW, daily="0x2400"), minute=2160
        ),
    ),
    "NovaCronBackupFailed": (
        fires(
            "Saturday's backup failed 26 hours ago",
            # The gap keeps the query within the 10,000 samples that rule tests may load.
            {
                f'velero_backup_{how}_total{{schedule="{SCHEDULES["daily"]}"}}': "0x10 1x10 _x1530 1x30"
                for how in ("failure", "partial_failure", "validation_failure")
            },
            minute=1570,
        ),
    ),
}


@pytest.mark.parametrize(
    ("alert", "case"),
    [
        pytest.param(alert, case, id=case.description)
        for alert, cases in RARE_SCHEDULE_CASES.items()
        for case in cases
    ],
)
@pytest.mark.long(seconds=2)
def test_backup_alerts_follow_the_schedules(alert, case, program, tmp_path):
    region = replace(REGION, backup=replace(REGION.backup, schedules=RARE_SCHEDULES))
    rules = write_rules(region, tmp_path)
    result = evaluate(program, tmp_path, rules, alert, case, expected(alert, case.firing))
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.long(seconds=0.5)
@pytest.mark.parametrize("program", ["promtool"], indirect=True)
def test_alert_for_a_vm_without_recovery_points_names_the_reason(program, rules, tmp_path):
    (alert,) = (each for each in ALERTS if each.name == "NovaCronVmCopyMissing")
    rule = alert.manifest(REGION)
    _, newline, command = rule["annotations"]["description"].partition("\n")
    description = (
        "VM web 1 has no complete recovery point, so it cannot be failed over to this region. The last sync "
        f"failed: 1 GiB is free{newline}{command}"
    )
    firing = {
        "exp_labels": {**rule["labels"], "vm": "web 1"},
        "exp_annotations": {**rule["annotations"], "description": description},
    }
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in FAILING_FIRST_SYNC.items()],
        "alert_rule_test": [{"eval_time": "20m", "alertname": alert.name, "exp_alerts": [firing]}],
    }
    (tmp_path / "test.json").write_text(json.dumps({"rule_files": [str(rules)], "tests": [test]}))
    result = run_program(program, "test", "rules", str(tmp_path / "test.json"))
    assert result.returncode == 0, result.stdout + result.stderr


def test_rule_tester_fails_on_an_unexpected_result(program: Path, rules: Path, tmp_path: Path) -> None:
    alert = "NovaCronCrashLoop"
    firing, quiet = CASES[alert]
    for case, samples in ((firing, []), (quiet, expected(alert, 1))):
        result = evaluate(program, tmp_path, rules, alert, case, samples)
        assert result.returncode == 1
        assert alert in result.stdout + result.stderr


@pytest.mark.parametrize("alert", [alert.name for alert in ALERTS])
def test_every_alert_has_a_firing_and_a_non_firing_case(alert: str) -> None:
    outcomes = {bool(case.firing) for case in CASES.get(alert, ())}
    for should_fire, example in ((True, "fires"), (False, "does_not_fire")):
        assert should_fire in outcomes, (
            f'{alert} lacks a case: add {example}("what happens", {{"series": "values"}}) '
            f'below "{alert}" to CASES in tests/manifests/alert_rules_test.py'
        )


def test_every_metric_in_an_alert_has_an_exporter() -> None:
    unknown = {
        alert.name: names for alert in ALERTS if (names := metric_names(alert.expression) - KNOWN_SERIES)
    }
    assert not unknown, (
        f"no exporter provides these metrics: {unknown}. Correct the name, or add it to its exporter in "
        "charts_py/contract/processes/exporters.py"
    )


def test_prometheus_accepts_the_rules_and_rejects_a_broken_template(
    program: Path, rules: Path, tmp_path: Path
) -> None:
    result = run_program(program, "check", "rules", str(rules))
    assert result.returncode == 0, result.stdout + result.stderr
    broken = tmp_path / "rules.json"
    broken.write_text(
        rules.read_text(encoding="utf-8").replace("{{ $value", "{{ $vlaue", 1), encoding="utf-8"
    )
    assert run_program(program, "check", "rules", str(broken)).returncode != 0
