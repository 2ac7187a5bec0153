"""The operator's decisions, as pure functions of the desired state, the observed state and the time. No I/O.

Start with `conditions`, which defines the types that every status is built from.

- Status: `region_status`, `cluster_status`, `workload_status`, `stuck_pods` and `link_report`.
- Certificates: `certificate_plan`, `host_certificate_plan` and `issued_secrets`.
- etcd and storage: `membership_plan`, `etcd_cluster_record`, `volume_plan` and `backup_drill_plan`.
- Replication of KubeVirt VMs: `vm_plan`, `vm_backup` and `vm_objects`.
- Deployment without Git: the `delivery` package.
"""
