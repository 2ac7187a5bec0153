"""Benchmark VM replication, failover and failback.

Start at `__main__.py`. The parts are `incremental_sync.py`, which compares the tools in `replicators.py`,
`large_disk.py` and `failover.py`.
"""
