"""The agent's decisions, as pure functions of the observed state. No I/O.

Start with `view.py` (inputs and actions) and `policy.py` (the order of the decisions).

- Before etcd starts: `bootstrap.py`, `cluster_identity.py` and `peer_map.py`.
- While etcd runs: `membership.py`, `quorum.py`, `maintenance.py`, `timing.py`, `leader_placement.py` and
  `hang_detection.py`.
- After quorum loss: `recovery_plan.py`.
- Authorization: `callers.py`, `member_names.py` and `key_permissions.py`.
"""
