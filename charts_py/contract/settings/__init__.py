"""The settings classes: one frozen dataclass for each mapping in a fleet file or a NovaCron custom resource.

Start with `environment.py` (the top level of a fleet file) and `charts_py/contract/region.py` (the settings
of a region). `crds.py` has the specs of the custom resources.

The docstrings of these classes and the descriptions of their fields appear in the generated schemas and
reference documentation. Run `make synth` after you change one.
"""
