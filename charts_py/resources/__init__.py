"""Pure functions that turn the settings of a region into plain Kubernetes manifests.

Each component is a module or subpackage with a `manifests(region)` function. Start with `region_layers.py`,
which lists them all. The shared builders are `objects.py`, `pods.py`, `rbac.py`, `admission.py` and
`certificates.py`. `additions.py` applies the fleet file's labels, pod settings and patches to the result.

This package must not import cdk8s, because the operator calls it in an image without Node.js.

A new component can also need one of these:

- An object that something else installs. Declare the object and its owner in `prerequisites/externals.py`.
- A custom resource of another project. Add the kind to `schemas/lock.yaml` and run `make schemas`.
- A kind that a cluster may not have yet. Create it with `objects.add_on` instead of `manifest`, so that a
  missing CRD does not block other objects. Add the add-on to `prerequisites/add_ons.py`.
- A different sync wave. Pass `wave=` to `manifest`, with a `Wave` from `charts_py.contract.waves`. If pods
  need every object of a kind before they start, add the kind to the list in `objects.py`.
"""
