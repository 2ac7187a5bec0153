"""Read `cdk8s.yaml`, the configuration of the cdk8s CLI."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.accessors import value_at
from charts_py.contract.finding import Finding, synth_warning
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value

OUTPUT_VARIABLE: Final = "CDK8S_OUTDIR"
"""The cdk8s CLI sets this environment variable for the app that it runs."""


def skipped_validation_warnings(root: Path) -> list[Finding]:
    """Return a warning if the file has validation plugins, unless the CLI runs them after this run."""
    file = root / "cdk8s.yaml"
    if os.environ.get(OUTPUT_VARIABLE) or not path_checks.is_file(file):
        return []

    try:
        validations = value_at(load_value(file.read_bytes()), "validations")
    except OSError, YamlError:
        return [synth_warning(f"{file} is not readable YAML, and any validations in it were skipped.")]

    if not validations:
        return []
    advice = "Run `cdk8s synth` as well, or use RegionApp.add_rule instead."
    return [synth_warning(f"skipped the validations of {file}. {advice}")]
