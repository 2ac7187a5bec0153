"""Access control: RBAC roles (`access.py`, `on_call.py`) and the audit policy (`audit_policy.py`)."""
