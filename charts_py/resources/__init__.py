"""Pure functions that turn the settings of a region into plain Kubernetes manifests.

Each component is a module or subpackage with a `manifests(region)` function. Start with `region_layers.py`,
which lists them all. The shared builders are `objects.py`, `pods.py`, `rbac.py`, `admission.py` and
`certificates.py`. `additions.py` applies the fleet file's labels, pod settings and patches to the result.

This package must not import cdk8s, because the operator calls it in an image without Node.js.
"""
