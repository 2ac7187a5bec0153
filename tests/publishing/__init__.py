"""Test the release workflow from a tag to the deployment pull request, against a local registry.

Run it with `make e2e-publishing`. Start reading at `scenario.py`. `workflow.py` runs the steps of a GitHub
Actions job, and `registry.py` starts the registry.
"""
