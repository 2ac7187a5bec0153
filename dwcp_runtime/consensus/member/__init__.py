"""The local etcd member: its options, files, certificates and startup.

Start with `local_member.py`, which ties these together, and `startup.py`, which starts etcd.

- Options and TLS: `options.py` and `trust.py`.
- Data directory: `data_dir.py`, `stored_data.py` and `private_files.py`.
- Bootstrapping and joining: `bootstrap_lock.py`, `lease_grant.py` and `cluster_discovery.py`.
- Snapshots: `snapshots.py` and `snapshot_files.py`.
"""
