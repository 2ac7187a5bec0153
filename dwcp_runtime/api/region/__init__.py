"""The region status behind `GET /v1/region`.

Start with `status_cache.py`, which shares one result among concurrent requests. `status_collector.py` queries
the consensus cluster and the agents, and `region_summary.py` aggregates their responses.
"""
