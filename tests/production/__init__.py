"""The suite of `make e2e-production`: a production region behind Istio, judged by what its clients see.

Start reading at `events.py`. `cluster.py`, `add_ons.py` and `deployment.py` set up the region that `fleet.py`
derives from `fleet/production.yaml`. `clients.py` runs the clients, and `verdicts.py` judges their records.
"""
