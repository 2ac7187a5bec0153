"""Rebuild the etcd cluster from surviving data after a permanent loss of quorum.

`survivors.py` finds the data from which a plan is built, `pending_recovery.py` stores the plan in a member's
data directory, and `recover.py` executes it. Start reading at `recover.py`. `rehearse.py` tests that a saved
snapshot can be restored.
"""
