"""The Argo CD objects that deploy a fleet.

Start with `argocd.py`, which lays out the files under `argocd/`. It uses `projects.py` for AppProjects,
`applications.py` for Applications and ApplicationSets, `rollout.py` for the region-by-region rollout, and
`add_ons.py` for the Helm charts of add-ons.
"""
