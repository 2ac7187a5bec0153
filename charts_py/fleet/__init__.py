"""Read, validate, merge and edit fleet files.

Start with `read.py`, the entry point. For each file, `yaml_reader.py` parses the YAML and records positions,
`check.py` validates it, and `merge.py` builds its regions. Validation uses `schema_problems.py` for the
schema, `settings_rules.py` for one region, and `file_rules.py` for rules across regions. Errors are reported
as findings, which `problem.py` creates and prints. `shared_file.py` merges `fleet/_all.yaml` into each file
before validation, and `shared_rules.py` validates that file itself.

`custom_manifests.py` adds the user's manifests from `fleet/manifests/`. `raw_file.py`, `edit.py`,
`release.py` and `find_region.py` support individual `novacron` commands, and `python_region.py` serves
library users.
"""
