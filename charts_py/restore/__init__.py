"""`novacron restore`: download a backup beside the live data, check it, and only then switch to it.

Start with `steps.py`, which lists the steps in order, and `operations.py`, which reuses them for undo.
`download.py` fills new volumes in temporary *staging* namespaces, and `switch.py` moves the live PVCs to
them. Every change to the cluster goes through `ownership.py`. The `decisions` package does no I/O.
"""
