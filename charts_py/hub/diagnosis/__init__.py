"""Find out inside a region why its Application is not healthy.

`inspector.py` limits the time, and `read.py` queries the cluster through `connection.py`. Without I/O,
`ownership.py` selects the Application's objects, and `causes.py` and `pods.py` interpret their status.
"""
