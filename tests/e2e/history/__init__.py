"""Merge pull requests, let a real Argo CD sync them, and compare the clusters with Git and with the diff.

`scenario.py` runs random histories, and `upgrade_scenario.py` starts from the manifests of the last release.
`incidents.py` runs the random histories of `incident_commits.py`, in which two teams use overrides.
`fixed_scenarios.py` runs the fixed histories, which are in one module for each scenario. All use
`deployment.py`, which connects the other modules:

- `model.py` describes a fleet, `commits.py` makes up its changes, and `sources.py` renders it as files.
- `pull_requests.py` runs Git and NovaCron. It needs no cluster.
- `timeline.py` works out the commit of each region, and `expected_state.py` assembles its manifests.
- `clusters.py` starts and reads the clusters, and `watch.py` records what happens in them.
- `faults.py` breaks the clusters and Argo CD. `link.py` and `git_webhook.py` run as separate programs.
- `syncing.py` waits for Argo CD, and `administrator.py` performs the manual steps of the guides.
- `comparison.py`, `consent.py`, `disturbances.py` and `invariants.py` judge the outcome. They have no I/O.

`environments.py` runs the histories of `environment_commits.py` on the same clusters, and
`environment_invariants.py` judges them.
"""
