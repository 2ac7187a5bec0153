"""Validate the generated manifests with kubeconform, as a cross-check of NovaCron's built-in validator.

`make check` runs this script. kubeconform uses the same schemas, parses the files the way kubectl does, and
skips none of them.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.repository import ARGOCD, GENERATED, SCHEMAS, TOOLS
from charts_py.fleet.read import read_sources
from charts_py.validation.schemas.catalog import Catalog, minor_version
from charts_py.validation.schemas.structural import GroupVersionKind, SchemaError, schemas_from_crd

ROOT: Final = Path(__file__).parents[1]
SCHEMA_LOCATION: Final = "{{.Group}}/{{.ResourceKind}}_{{.ResourceAPIVersion}}.json"
"""The path template by which kubeconform finds a schema. `GroupVersionKind.schema_path` produces such
paths.
"""


def main(root: Path = ROOT) -> int:
    """Return 1 if kubeconform rejects a generated object. Fail as well if it did not check every object."""
    checked, rejected = 0, {}
    for version, directories in _directories_by_version(root).items():
        manifests = {
            file: [each for each in yaml.load_all(file.read_bytes(), yaml.CSafeLoader) if each]
            for directory in directories
            for file in directory.rglob("*.yaml")
        }
        errors = find_invalid_files(
            directories, (each for objects in manifests.values() for each in objects), version
        )
        checked += sum(map(len, manifests.values()))
        rejected |= errors
    for file, message in sorted(rejected.items()):
        print(f"{file}: {message}")
    print(f"kubeconform: {checked} objects, {len(rejected)} files rejected")
    return 1 if rejected else 0


def find_invalid_files(
    paths: Iterable[Path], manifests: Iterable[Mapping[str, Any]], kubernetes: str
) -> dict[str, str]:
    """Return kubeconform's error message for each invalid file under `paths`.

    `manifests` must be the objects in those files.

    Raises:
        ValueError: kubeconform did not report a result for every object.
    """
    objects = list(manifests)
    with tempfile.TemporaryDirectory(prefix="novacron-schemas-") as directory:
        write_schemas(Path(directory), objects, kubernetes)
        program = os.environ.get("NOVACRON_KUBECONFORM") or str(ROOT / TOOLS / "kubeconform")
        command = [program, "-strict", "-summary", "-output", "json", "-n", "2"]
        result = subprocess.run(
            [*command, "-schema-location", f"{directory}/{SCHEMA_LOCATION}", *paths],
            capture_output=True,
            text=True,
            check=False,
        )
    if not result.stdout:
        raise ValueError(f"kubeconform printed no report: {result.stderr}")
    report = json.loads(result.stdout)
    reported = report["summary"]["valid"] + len(report["resources"])
    if reported != len(objects) or report["summary"]["skipped"]:
        raise ValueError(f"kubeconform checked only {reported} of {len(objects)} objects")
    return {each["filename"]: each["msg"] for each in report["resources"]}


def write_schemas(directory: Path, manifests: Iterable[Mapping[str, Any]], kubernetes: str) -> None:
    """Write the schema of each kind in `manifests` to the path where kubeconform looks for it."""
    catalog, installed, kinds = Catalog(kubernetes, ROOT / SCHEMAS), {}, set()
    for manifest in manifests:
        kinds.add(GroupVersionKind.from_manifest(manifest))
        if manifest["kind"] == "CustomResourceDefinition":
            with contextlib.suppress(SchemaError):
                installed |= schemas_from_crd(manifest)
    for gvk in kinds:
        path = directory / gvk.schema_path
        path.parent.mkdir(exist_ok=True)
        path.write_text(json.dumps(catalog.schema(gvk, installed)))


def _directories_by_version(root: Path) -> dict[str, list[Path]]:
    """Group the directories of generated manifests by the Kubernetes version of their cluster."""
    regions = [region for source in read_sources(root / "fleet") for region in source.environment.regions]
    by_version: dict[str, list[Path]] = {minor_version(regions[0].kubernetes): [root / ARGOCD]}
    for region in regions:
        by_version.setdefault(minor_version(region.kubernetes), []).append(root / GENERATED / region.path)
    return by_version


if __name__ == "__main__":
    sys.exit(main())
