"""The DWCP node agents, which transfer data between regions, and the replica store, which receives it.

Start with `dwcp.py` (agents, configuration and gateway) and `store.py` (replica store). `agent_pod.py` has
the pod settings that they share, `host_network.py` the host network mode, and `peers.py` the addresses of
other regions.
"""
