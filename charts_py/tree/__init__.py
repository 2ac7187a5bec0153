"""Serialize, validate and write the generated manifests.

`charts_py.synth` reads the fleet files, builds each region's objects with `charts_py.resources` and cdk8s,
and then passes them through these steps:

1. `canonical.py` serializes each object to deterministic YAML, so that a diff shows only real changes.
2. `file_names.py` assigns each object its own file.
3. `schemas/` validates each object against the schema of its kind, as the API server would.
4. `checks/` validates all objects of a cluster together: references, network policies, quorum and more.
5. `write_plan.py` compares the result with the files on disk, and `writer.py` writes the differences.

A finding with severity error stops the run unless the fleet file waives it. Files are written one by one
under a lock (`run_lock.py`). An index in each output directory lists the generated files; other files are
never touched.

Start with `checks/registry.py` for validation, or with `writer.py` for output.
"""
