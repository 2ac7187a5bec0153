"""Merge pull requests, let a real Argo CD sync them, and compare the clusters with Git and with the diff.

`scenario.py` runs random histories, `bad_days.py` runs fixed ones, and `upgrade_scenario.py` starts from the
manifests of earlier releases. All three use `deployment.py`, which connects the other modules:

- `model.py` describes a fleet, `commits.py` makes up its changes, and `sources.py` renders it as files.
- `pull_requests.py` runs Git and NovaCron. It needs no cluster.
- `clusters.py` starts and reads the clusters, and `watch.py` records what happens in them.
- `syncing.py` drives Argo CD, and `administrator.py` performs the manual steps of the guides.
- `comparison.py`, `consent.py` and `disturbances.py` judge the outcome. They have no I/O.
"""
