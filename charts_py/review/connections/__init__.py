"""Find the connections that NetworkPolicies block after a change. No module here does I/O.

`addresses.py` reads the hosts in a workload's configuration, and `needs.py` turns them into connections.
`routes.py` adds those from a route's proxy to its backends. `validation/network_policies.py` decides
whether a connection is blocked. `review/rules/connections.py` compares both revisions.
"""
