"""Planned migration (`dwcp move`): move a VM to another host without losing a write.

Start with `decision.py`, the state machine, and `migrator.py`, which executes its steps. `source.py` and
`target.py` control the VM on the two hosts, the target through `ssh.py` and `scripts.py`. `sync_runner.py`
creates the recovery points that carry the disks.
"""
