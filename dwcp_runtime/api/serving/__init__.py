"""The process model of the API server and the handling that all requests share.

Start with `middleware.py`, which every request passes through. `processes.py` forks and supervises the worker
processes, and `shared_metrics.py` sums their Prometheus metrics. `web_ui.py` serves the static files in
`browser/`.
"""
