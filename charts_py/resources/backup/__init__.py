"""Velero backups, restores and restore tests.

Start with `backup.py`, which defines the schedules. `locations.py` has the storage locations, and
`consensus.py` the pod that takes the etcd snapshot. `restore.py` restores a snapshot into another cluster,
`restore_in_place.py` restores a region from its own backups, and `drill.py` schedules the monthly restore
test.
"""
