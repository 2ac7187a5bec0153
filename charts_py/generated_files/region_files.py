"""Read one region's generated manifests from the working tree."""

from __future__ import annotations

from collections.abc import Container
from pathlib import Path

from charts_py.contract import names, path_checks
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import GENERATED, layer_directory
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value
from charts_py.output.file_names import identity_of_file


def read_region_manifests(root: Path, region: str) -> dict[str, Manifest]:
    """Return the manifests for the region's own cluster, by file.

    The federation layer is skipped, because it is applied to Karmada's API server.
    """
    manifests = {path: _read(root, path) for path in _list_files(root, region)}
    if not manifests:
        raise UserError(f"{GENERATED}/{region} contains no manifests; run novacron synth")
    return manifests


def read_region_kinds(root: Path, region: str, kinds: Container[str]) -> list[Manifest]:
    """Like `read_region_manifests`, but read only the files that are named after these qualified kinds.

    A region without manifests is not an error.
    """
    manifests = []
    for path in _list_files(root, region):
        identity = identity_of_file(path)
        if identity is not None and qualified_kind(identity) in kinds:
            manifests.append(_read(root, path))
    return manifests


def _list_files(root: Path, region: str) -> list[str]:
    environment, name = region.split("/")
    federation = f"{layer_directory(environment, name, names.FEDERATION)}/"
    paths = path_checks.paths_with_extension(root, f"{GENERATED}/{region}")
    paths.sort(key=lambda path: path.split("/"))
    return [path for path in paths if path.endswith(".yaml") and not path.startswith(federation)]


def _read(root: Path, path: str) -> Manifest:
    try:
        manifest: Manifest = load_value((root / path).read_bytes())
        ObjectId.of(manifest)
    except (YamlError, KeyError, TypeError) as error:
        raise UserError(
            f"{path}: not a valid manifest, possibly because of a merge conflict; run novacron synth"
        ) from error
    return manifest
