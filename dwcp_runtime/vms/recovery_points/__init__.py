"""Storage of recovery points, each of which holds all disks of a VM at one point in time.

Start with `store_layout.py` (the files on disk) and `record.py` (the metadata of a recovery point). Then:

- Adding: `seal.py` commits the received files as a recovery point, atomically.
- VMs: `identity.py` decides which VM a file belongs to, and `stored_vms.py` has the operations on a VM.
  `replacement.py` recognizes a VM that was deleted and rebuilt under its name.
- Failover: `failover_state.py` distinguishes current recovery points from diverged ones.
- Retention: `retention.py` selects the recovery points to delete, and `reserve.py` keeps space for records.
- Time: `point_times.py` compares a host's timestamps with the replica store's clock.
- Output: `lag_reason.py` explains why replication is behind, and `thin_disk.py` presents a disk as qcow2.
"""
