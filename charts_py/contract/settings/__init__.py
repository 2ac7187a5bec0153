"""The settings classes: one frozen dataclass for each mapping in a fleet file or a NovaCron custom resource.

Start with `environment.py` (the top level of a fleet file) and `charts_py/contract/region.py` (the settings
of a region). `crds.py` has the specs of the custom resources.

The docstrings of these classes and the descriptions of their fields appear in the generated schemas and
reference documentation. Run `make synth` after you change one.

To add a setting, declare it with `optional(...)`, and apply its default in `charts_py/resources/`. Any other
field enters the custom resources, so upgrades get `crd-field-too-early`.

- Programs get a setting through `contract/processes/commands.py`, and findings name it through
  `causes/findings.py`.
- If a value means the same as omitting the key, pass it as `implied`, and list it in
  `tests/synth/written_defaults_test.py`.
- If the setting depends on another one, pass that condition as `only_if`. A new condition also needs its test
  in `synth/condition_checks.py`.
- The DWCP agents read the settings of `dwcp.py` from `AgentConfig`. Pass a new top-level field to it in
  `resources/dwcp/dwcp.py`.
"""
