"""PostgreSQL with CloudNativePG: the cluster and pooler (`postgresql.py`), and WAL archiving
(`archive.py`).
"""
