"""Access control for a region's cluster: RBAC roles (`access.py`) and the audit policy
(`audit_policy.py`).
"""
