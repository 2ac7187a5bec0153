"""Benchmark `dwcp send` and `dwcp receive` against other file transfer tools.

Start at `__main__.py`, which lists the parts: `raw_throughput.py`, `delta_transfer.py` and `workloads.py`.
`transfer.py` measures one transfer, `wan_link.py` emulates the network, and `tools/` has the command lines.
"""
