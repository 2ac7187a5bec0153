# The metrics in NovaCron's alerts and dashboards that have no series in a run of the monitoring scenario. An entry
# with labels means that the metric exists, but not with those labels. An entry that no longer applies fails the run.
- reason: Velero does not run on this cluster.
  absent:
    - novacron_backup_volume_missing
    - podVolume_data_upload_cancel_total
    - podVolume_data_upload_failure_total
    - velero_backup_failure_total
    - velero_backup_last_successful_timestamp
    - velero_backup_partial_failure_total
    - velero_backup_validation_failure_total
- reason: The region has no restore test, because that needs Velero.
  absent:
    - kube_cronjob_created
    - novacron_drill_begun_timestamp_seconds
    - novacron_drill_passed
- reason: The region has no Redis, because redis-operator does not run on this cluster.
  absent:
    - redis_cluster_slots_ok
- reason: The region has no service mesh, so it has no ingress gateway and no public certificate.
  absent:
    - certmanager_certificate_expiration_timestamp_seconds
    - novacron_gateway_certificate_end_timestamp_seconds
    - novacron_gateway_responses_total
- reason: The External Secrets Operator does not run on this cluster.
  absent:
    - externalsecret_status_condition
- reason: The region has no peer to transfer to. tests/observe/dashboards_test.py scrapes these from real transfers.
  absent:
    - novacron_dwcp_block_file_bytes_total
    - novacron_dwcp_block_wire_bytes_total
    - novacron_dwcp_connections
    - novacron_dwcp_file_bytes_total
    - novacron_dwcp_limited_seconds_total
    - novacron_dwcp_packet_loss_ratio
    - novacron_dwcp_path_mtu_bytes
    - novacron_dwcp_rtt_seconds
    - novacron_dwcp_streams
    - novacron_dwcp_transfers_total
- reason: No VM is replicated to the region, and each VM has its own series.
  absent:
    - novacron_dwcp_vm_copies
    - novacron_dwcp_vm_copy_due_timestamp_seconds
    - novacron_dwcp_vm_copy_missing_info
    - novacron_dwcp_vm_copy_timestamp_seconds
    - novacron_dwcp_vm_damaged_copies
    - novacron_dwcp_vm_drill_due_timestamp_seconds
    - novacron_dwcp_vm_verification_due_timestamp_seconds
- reason: No API token has an expiry time.
  absent:
    - novacron_api_token_end_timestamp_seconds
- reason: cert-manager issues the region's certificates, and the operator reports only those that it issued.
  absent:
    - novacron_operator_certificate_end_timestamp_seconds
- reason: No API request fails with a server error.
  absent:
    - 'http_requests_total{job="novacron-api", code=~"5.."}'
- reason: The test kubelets run without localStorageCapacityIsolation, so they measure no file system.
  absent:
    - kubelet_volume_stats_available_bytes
    - kubelet_volume_stats_capacity_bytes
