"""The pipeline behind `novacron synth`: from fleet files to validated manifests on disk.

Start with `run.py`, the entry point, and `synthesis.py`, which orders the steps. `fleet_build.py` builds and
validates the whole fleet, using `region_build.py` for the regions, `builder.py` for their files and
`user_app.py` for the user's cdk8s app, which `second_build.py` runs again to check its determinism.
`history.py` decides what the clusters may still run from earlier commits.
`parallelism.py` decides how many processes share that work. `model.py` has the request and result types.

A *unit* is one output directory: that of a region, or `argocd/`.
"""
