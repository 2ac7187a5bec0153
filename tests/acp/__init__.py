"""Fault-injection tests of consensus, with real agents and etcd processes in network namespaces.

Run them as root with `make e2e-acp`. Start with `README.md`, which lists the options and the invariants.
"""
