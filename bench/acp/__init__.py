"""Benchmark the consensus API against etcd's own benchmark client, on the same etcd clusters.

Start at `__main__.py`. The three parts are `puts.py`, `services.py` and `timing.py`. The first two start
their clusters with `etcd_cluster.py`.
"""
