"""The Istio service mesh.

Start with `mesh.py` (mutual TLS, authorization and telemetry). `traffic.py` has the gateway and the routing
rules, and `sidecar.py` the pod labels and annotations that control the sidecar.
"""
