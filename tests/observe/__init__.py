"""Tests of dashboards and traces, with real processes, a real Prometheus and a real Jaeger.

Start with `region.py`, which starts the processes that these tests observe.
"""
