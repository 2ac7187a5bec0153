"""The machinery behind the settings classes: declaration, JSON Schema generation, validation and loading.

Start with `setting.py`, which declares a setting as a dataclass field. `json_schema.py` derives the schema,
`validator.py` validates data against it, `load.py` builds the settings objects, and `cel.py` evaluates their
cross-field rules. The other modules describe value formats: `patterns.py`, `quantity.py`, `yaml_scalar.py`
and `exclusive_fields.py`.

msgspec is not used, because it reports only the first error. pydantic generates `$ref` and unions with null,
which CRDs do not allow.
"""
