"""Disaster recovery for VMs: replication, recovery points, failover and planned migration.

- `protect` runs on a hypervisor host and replicates its VMs. Start reading there.
- `receive` accepts the files of a new recovery point at the replica store.
- `recovery_points` stores and manages the recovery points.
- `integrity` finds and repairs damage in them.
- `start` generates the scripts and definitions that start a VM from a recovery point.
- `recover` fails over the VMs that a region has replicas of, or tests that it could (a drill).
- `move` migrates one VM to another host.

The modules at this level are shared by those packages: `errors.py`, the hypervisor-neutral `hardware.py`, the
parser in `qemu_options.py`, and the size limits in `config_limits.py`. `recovery_models.py` is shared with
the regional API.

List any new stored data in `docs/development/storage-formats.md`. These changes span several packages:

- A source hypervisor implements `ReplicationSource` from `protect/point_in_time.py`, and
  `dwcp_runtime/cli/vms/protect_run.py` selects it. Handle its VM configuration in `start/targets.py`,
  `recovery_points/vm_config.py` and `config_limits.py`. If clones share a UUID, extend `CLONES_KEEP_UUID`.
- A failover keeps a VM setting only if `domain_allowlist.py`, `qemu_allowlist.py` or `proxmox.py` in `start/`
  allows it. To keep it across hypervisors, extend `Hardware`, each `read_hardware` and each target's
  generator.
- A program that a start script runs must be listed in `tests/fakes/target_host.py`, so that the tests make it
  fail.
- A retention period is a field of `History` in `charts_py/contract/settings/dwcp.py`. Apply it in
  `recovery_points/retention.py`, count it in `recovery_points/capacity.py`, and add its option in
  `dwcp_runtime/cli/files/receive.py`.
- A check in the scrub must also be added to `file_damage`, so that the repair does not clear its result.
"""
