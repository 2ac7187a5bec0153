"""The node agent: the daemon that sends and receives files and VM recovery points over DWCP.

It listens on two ports. Peer regions and hypervisor hosts connect to the DWCP port (`dwcp_port.py`). The
admin port (`admin.py` and the `*_routes.py` modules) serves health probes, metrics and a JSON API for
transfers, files and recovery points. The agent that holds a region's recovery points is its replica store.

Start with `agent.py`, which connects the components. To follow an outgoing transfer, read
`transfer_routes.py`, `transfers.py` and `transfer_engine.py`. The protocol itself is in
`dwcp_runtime.transport`.
"""
