"""Compare a running Argo CD with the fleet, for `novacron status`, `connect` and `doctor --hub`.

`files.py` reads what Git expects, and `client.py` reads the cluster. `checks.py` and `progress.py` compare
them without I/O. With `argocd.mode: per-cluster`, the hub is the Argo CD of one region.

For `novacron approve` and `status`, `pending_changes.py` reads the change that `approval.py` finds waiting.

For `novacron override`, `rollbacks.py` finds the releases that are known to be bad, `release_evidence.py`
collects what is known about the others, and `previous_release.py` chooses among them.
"""
