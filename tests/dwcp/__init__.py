"""Tests of `dwcp` and the replica store with real processes, sockets and file systems, mostly under faults.

Start with `processes.py`, which runs senders and receivers, and `proxy.py`, which injects network faults.
"""
