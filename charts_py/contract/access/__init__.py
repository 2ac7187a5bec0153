"""The platform's access model: which client connects to which port, and how it authenticates.

Start with `ports.py` (every port and its authentication) and `flows.py` (the allowed connections).
`http_paths.py` lists the HTTP endpoints, and `certificates.py` the TLS identities.

To allow a connection, define its port, and add a `Flow`, with `requests` for HTTP. List a workload's port in
`PORT_GUARDS`, and an API or consensus port also in `charts_py/validation/checks/baseline.yaml`.
"""
