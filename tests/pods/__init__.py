"""End-to-end tests with running pods, on real nodes and with a real Argo CD.

Run them with `make e2e-pods` or `python -m tests.pods`. Start reading at `__main__.py`, which maps each
`--only` value to a scenario, and then at `delivery.py`, which deploys the example region. `local_cluster.py`
builds the cluster from `node.py` and `network.py`, inside the Linux namespaces of `sandbox.py`. `lab.py`
implements `make lab`.
"""
