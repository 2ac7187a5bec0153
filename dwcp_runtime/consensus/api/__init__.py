"""The consensus agent's HTTP API: health, status, members, snapshots and a key-value store.

Start reading at `routes.py`. The handlers for the store are in `keys.py`, `leases.py` and `watch.py`, and
they share `request_context.py`. `access_control.py` authorizes requests, `request_parsing.py` parses them,
and `responses.py` builds the responses.

To add a route, add its path in `charts_py/contract/access/http_paths.py` and its handler in `routes.py`. The
route is denied until you add it to `ROUTE_PERMISSIONS` in `access_control.py`.
"""
