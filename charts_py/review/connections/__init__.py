"""Find the connections that NetworkPolicies block after a change. No module here does I/O.

`addresses.py` reads the hosts in a workload's configuration, and `needs.py` turns them into connections.
`routes.py` adds those from a route's proxy to its backends. `validation/network_policies.py` decides
whether a connection is blocked. `review/rules/connections.py` compares both revisions.

A rule that might match counts as a match. Examples are an IP block, and a label of a Namespace that is not in
Git. Addresses in Secrets and container images are unknown, and so are the connections of Prometheus. If a
Cilium, Calico or cluster-wide policy could allow a connection, its loss is only a warning.
"""
