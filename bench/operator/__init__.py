"""Benchmark the delivery operator: latency from edit to apply, idle writes, memory and cold start.

Start at `__main__.py`. It scales up with `fake_regions.py`, and `argocd_comparison.py` compares one real
region with Argo CD.
"""
