"""Validate manifests before they are written.

`schemas/` validates each object against the schema of its kind, as the API server would. `checks/` validates
all objects of a cluster together: references, network policies, quorum and more. Start with
`checks/registry.py`.

A finding (`finding.py`) with severity error stops the run unless the fleet file waives it.

To add a rule, write a `@rule(ID, SEVERITY)` function in `checks/rules/`, and an example in
`checks/rule_examples.yaml`. An object that cannot work, loses data or leaks is an error, with an upgrade
step. State every fact that other code needs in the fields of `charts_py/contract/finding.py`. A constraint of
the API server belongs in `fields/`.

To add a Kubernetes minor version, add its autoscaler in `charts_py/contract/third_party.py`, update
`kubernetes-validate` in `pyproject.toml`, and run `make lock schemas`. Then compare
`schemas/kubernetes_constraints.py`, `fields/`, `checks/pod_security_standards.py`,
`charts_py/resources/patch.py` and `charts_py/review/updates.py` with the Kubernetes source.
"""
