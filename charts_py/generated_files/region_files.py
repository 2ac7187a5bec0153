"""Read one region's generated manifests from the working tree, to compare them with its cluster."""

from __future__ import annotations

from pathlib import Path

from charts_py.contract import names, path_checks
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import GENERATED, layer_directory
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value


def read_region_manifests(root: Path, region: str) -> dict[str, Manifest]:
    """Return the manifests for the region's own cluster, by file.

    The federation layer is skipped, because it is applied to Karmada's API server.
    """
    environment, name = region.split("/")
    federation_dir = root / layer_directory(environment, name, names.FEDERATION)
    manifests = {}
    for file in sorted(path_checks.rglob(root / GENERATED / region, "*.yaml")):
        if not file.is_relative_to(federation_dir):
            path = file.relative_to(root).as_posix()
            try:
                manifests[path] = load_value(file.read_bytes())
                ObjectId.of(manifests[path])
            except (YamlError, KeyError, TypeError) as error:
                raise UserError(
                    f"{path}: not a valid manifest, possibly because of a merge conflict; run novacron synth"
                ) from error
    if not manifests:
        raise UserError(f"{GENERATED}/{region} contains no manifests; run novacron synth")
    return manifests
