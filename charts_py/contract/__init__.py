"""Definitions that the manifest generator and the runtime share, so that each is written only once.

Start with `names.py` (Kubernetes object names) and `region.py` (the settings of a region). The subpackages
are:

- `access`: ports, network flows, HTTP paths and certificates.
- `processes`: commands, environment variables, memory sizing, shutdown timing and metrics of the workloads.
- `program`: argument parsing, errors and exit codes of the command-line programs.
- `schema`: how a setting is declared, loaded and validated.
- `settings`: the settings classes of fleet files and custom resources.

To add a cloud provider, add a `Provider` and its row in `clouds.py`, and detect it in
`charts_py/commands/init_target.py`. A workload or autoscaler kind is a row in `workload_kinds.py`. For a
PostgreSQL or Redis version, record its parameters with `tools/generate_database_parameters.py`.
"""
