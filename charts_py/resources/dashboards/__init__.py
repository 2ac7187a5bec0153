"""Grafana dashboards.

`region_dashboards.py` and `cost.py` define the panels, `grafana.py` converts them to Grafana's JSON model,
and `config_maps.py` wraps the result in ConfigMaps for Grafana's sidecar.
"""
