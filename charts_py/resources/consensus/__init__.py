"""The etcd cluster of a region. `consensus.py` generates its StatefulSet, Services and policies."""
