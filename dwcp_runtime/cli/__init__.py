"""The command lines of `dwcp`, which users run, and `dwcp-runtime`, which the container images run.

Start with the entry points, `dwcp.py` and `runtime.py`. The commands of `dwcp` are in `files/` and `vms/`,
the roles of `dwcp-runtime` are in `roles/`, and `shared/` has common options and output.

A module that is slow to import is imported in the function that needs it, so that `--help` and the other
commands start without it.
"""
