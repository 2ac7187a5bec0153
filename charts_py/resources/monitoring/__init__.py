"""Prometheus monitors, alerts and tracing.

Start with `monitoring.py`, which generates the PodMonitors and the PrometheusRule. The alerts are defined in
`alerts.py` and `service_levels.py`, using `alert.py`, `promql.py` and `triage_command.py`. `traces.py`
generates Jaeger.
"""
