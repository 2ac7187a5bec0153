"""The sender and receiver commands of the tools that the transfer benchmark compares.

`dwcp.py` defines the dwcp variants, `alternatives.py` the competing tools, and `iperf3.py` the TCP
baseline. `region.py` runs a receiving region behind a load balancer.
"""
