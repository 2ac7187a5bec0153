"""Derive the status that an agent reports about its member and cluster. No I/O.

`cluster_status.py` computes the role, members and quorum. `health.py` derives conditions and probe results
from them; start reading there.
"""
