"""Decisions for deploying regions without Git, as pure functions. No I/O.

Start with `regions`, which turns a NovaCronCluster into region settings, and `objects`, which renders them.

- What to apply: `changes`, `api_discovery` and `federation`.
- Where, and whether it is safe: `cluster_access`, `ownership` and `region_data`.
- When: `upgrade_order` and `removal_throttle`.
- Status: `platform_status` and `link_status`.
"""
