"""Prometheus monitors, alerts and tracing.

Start with `monitoring.py`, which generates the PodMonitors and the PrometheusRule. The alerts are defined in
`alerts.py` and `service_levels.py`, using `alert.py`, `promql.py` and `triage_command.py`. `traces.py`
generates Jaeger.

A new alert needs two cases in `tests/manifests/alert_rules_test.py`, and a runbook, as
`charts_py/contract/runbooks.py` describes. Declare a new metric in `charts_py/contract/processes/metrics.py`,
and export it in `node_agent/metrics.py`, `operator/run.py`, `api/serving/shared_metrics.py` or
`consensus/api/metrics.py` of `dwcp_runtime/`.
"""
