"""Benchmark manifest generation against Helm, Kustomize and cdk8s.

Start at `__main__.py`. `fleet.py` prepares NovaCron's input, and `alternatives.py` that of the other tools.
`comparison.py`, `growth.py` and `against_release.py` measure the sections of the report, and `headlines.py`
updates the docs.
"""
