"""Definitions that the manifest generator and the runtime share, so that each is written only once.

Start with `names.py` (Kubernetes object names) and `region.py` (the settings of a region). The subpackages
are:

- `access`: ports, network flows, HTTP paths and certificates.
- `processes`: commands, environment variables, memory sizing, shutdown timing and metrics of the workloads.
- `program`: argument parsing, errors and exit codes of the command-line programs.
- `schema`: how a setting is declared, loaded and validated.
- `settings`: the settings classes of fleet files and custom resources.
"""
