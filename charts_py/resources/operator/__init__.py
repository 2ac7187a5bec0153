"""The NovaCron operator.

Start with `operator.py`, which generates a region's operator and custom resources. `crds.py` has the CRDs,
and `delivery_operator.py` the operator that deploys regions without Git.
"""
