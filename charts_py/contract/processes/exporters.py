"""The third-party metrics that NovaCron's alerts and dashboards query, grouped by exporter."""

from __future__ import annotations

from typing import Final

EXPORTERS: Final[dict[str, frozenset[str]]] = {
    "Prometheus": frozenset({"ALERTS", "up"}),
    "kube-state-metrics": frozenset(
        {
            "kube_cronjob_created",
            "kube_deployment_spec_replicas",
            "kube_deployment_status_replicas",
            "kube_deployment_status_replicas_available",
            "kube_horizontalpodautoscaler_spec_max_replicas",
            "kube_horizontalpodautoscaler_status_current_replicas",
            "kube_horizontalpodautoscaler_status_desired_replicas",
            "kube_node_status_condition",
            "kube_persistentvolumeclaim_resource_requests_storage_bytes",
            "kube_pod_container_resource_limits",
            "kube_pod_container_resource_requests",
            "kube_pod_container_status_last_terminated_reason",
            "kube_pod_container_status_restarts_total",
            "kube_pod_container_status_waiting_reason",
            "kube_pod_init_container_status_waiting_reason",
            "kube_pod_owner",
            "kube_pod_spec_volumes_persistentvolumeclaims_info",
            "kube_pod_status_phase",
            "kube_pod_status_unschedulable",
            "kube_statefulset_status_replicas_ready",
        }
    ),
    "the kubelet": frozenset(
        {
            "container_cpu_usage_seconds_total",
            "container_memory_total_active_file_bytes",
            "container_memory_working_set_bytes",
            "kubelet_volume_stats_available_bytes",
            "kubelet_volume_stats_capacity_bytes",
        }
    ),
    "the ingress gateway, as renamed by its PodMonitor": frozenset(
        {"novacron_gateway_certificate_end_timestamp_seconds", "novacron_gateway_responses_total"}
    ),
    "cert-manager": frozenset({"certmanager_certificate_expiration_timestamp_seconds"}),
    "External Secrets": frozenset({"externalsecret_status_condition"}),
    "Velero": frozenset(
        {
            "podVolume_data_upload_cancel_total",
            "podVolume_data_upload_failure_total",
            "velero_backup_failure_total",
            "velero_backup_last_successful_timestamp",
            "velero_backup_partial_failure_total",
            "velero_backup_validation_failure_total",
        }
    ),
    "CloudNativePG": frozenset(
        {
            "barman_cloud_cloudnative_pg_io_last_available_backup_timestamp",
            "cnpg_collector_pg_wal_archive_status",
            "cnpg_collector_replica_mode",
            "cnpg_pg_replication_in_recovery",
            "cnpg_pg_replication_is_wal_receiver_up",
            "cnpg_pg_replication_lag",
            "cnpg_pg_replication_streaming_replicas",
        }
    ),
    "the Redis exporter": frozenset({"redis_cluster_slots_ok"}),
}
