"""Add the namespaces of the user's app to those whose volumes need a backup. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Final

from charts_py.causes.attribution import PlacedObject
from charts_py.contract import names
from charts_py.contract.accessors import identify
from charts_py.contract.backup_coverage.scope import parse_scope, scope_data
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.resources.backup.coverage import region_namespaces
from charts_py.resources.patch import patched

_SCOPE: Final = ObjectId(
    group="", kind="ConfigMap", namespace=names.VELERO_NAMESPACE, name=names.BACKUP_COVERAGE
)


def with_final_coverage_scope(region: Region, objects: Sequence[PlacedObject]) -> list[PlacedObject]:
    result = list(objects)
    for position, placed in enumerate(objects):
        manifest = placed.manifest
        if manifest["kind"] == "ConfigMap" and identify(manifest) == _SCOPE:
            namespaces = parse_scope(manifest) | region_namespaces(
                region, [each.manifest for each in objects]
            )
            result[position] = placed.converted(partial(patched, change={"data": scope_data(namespaces)}))
    return result
