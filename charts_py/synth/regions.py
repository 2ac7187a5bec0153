"""The regions of a fleet, as `novacron synth` passes them to the user's app."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

from charts_py.contract.region import Region
from charts_py.contract.repository import SCHEMAS
from charts_py.fleet.generation_rules import generation_problems
from charts_py.fleet.normalize import apply_default_namespace, cluster_scoped_kinds
from charts_py.fleet.problem import FleetError
from charts_py.fleet.python_region import RegionError, mark_valid
from charts_py.fleet.read import read_sources
from charts_py.resources.prerequisites.region_add_ons import add_on_crds
from charts_py.synth.add_on_charts import render_add_ons
from charts_py.validation.schemas.check import SchemaCheck


def load_region(name: str, root: str | os.PathLike[str] = ".") -> Region:
    """Read one region from the fleet files, with defaults and overrides merged as in `novacron synth`.

    Args:
        name: `ENVIRONMENT/REGION`. The region's name alone is enough if only one environment has it.
        root: The directory that contains `fleet/`.

    Raises:
        RegionError: No region has this name, or several do.
        FleetError: A fleet file is not valid. The message has the file and line of each problem.

    Example:
        >>> load_region("production/us-east-1").environment
        'production'
    """
    regions = load_regions(root)
    matches = [region for region in regions if name in (region.path, region.name)]
    if len(matches) != 1:
        problem = "is in several environments" if matches else "is not in the fleet"
        raise RegionError(
            f"region {name!r} {problem}. Use one of: {', '.join(r.path for r in matches or regions)}"
        )
    return matches[0]


def load_regions(root: str | os.PathLike[str] = ".") -> list[Region]:
    """Read every region of every environment, for example to parametrize a test.

    Args:
        root: The directory that contains `fleet/`.

    Raises:
        FleetError: A fleet file is not valid.
    """
    sources = read_sources(Path(root) / "fleet")
    if problems := generation_problems(sources):
        raise FleetError(problems)
    sources, _ = render_add_ons(Path(root), sources, None)
    schemas = SchemaCheck(Path(root) / SCHEMAS)
    return [prepare_region(region, schemas) for file in sources for region in file.environment.regions]


def prepare_region(region: Region, schemas: SchemaCheck) -> Region:
    """Return a region of a valid fleet, ready to be built."""
    crds = add_on_crds(region)
    cluster_scoped = cluster_scoped_kinds(crds)
    placed = [apply_default_namespace(dict(each), "", cluster_scoped) for each in region.manifests]
    manifests = schemas.drop_unset_nulls(region.kubernetes, [*crds, *placed])[len(crds) :]
    return mark_valid(replace(region, manifests=manifests))
