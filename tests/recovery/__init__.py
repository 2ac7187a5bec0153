"""Back up a region, destroy it and restore it with a real Velero.

Run the suite with `make e2e-recovery`. Start reading at `scenario.py`. `velero.py` starts Velero and an S3
server, `node_agent.py` simulates Velero's node agent, and `member.py` runs the consensus member.
"""
