"""The add-ons and objects that a cluster needs before a region can run, and who provides them.

`add_ons.py` lists the add-ons, and `helm.py` has their chart values. `externals.py` lists the other objects
that the manifests depend on. `prerequisites.py` and `network_policy_probe.py` are the basis of
`charts_py.doctor`.

To add a built-in add-on, add its key and `DEPENDENCIES` in `charts_py/contract/settings/add_ons.py`. Then
extend `add_ons.py`, `upgrade_rules.py` and `availability.py`.
"""
