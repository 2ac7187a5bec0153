"""List the APIs that a region's cluster serves, according to its version, its add-ons and `existing`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import chain
from typing import Final

from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from charts_py.resources.prerequisites.region_add_ons import add_on_crds, cluster_add_ons
from charts_py.validation.schemas import bundled
from charts_py.validation.schemas.catalog import CoreSchemas
from charts_py.validation.schemas.releases import read_lock

ADD_ON_PROJECTS: Final = [add_on.project for add_on in ADD_ONS if add_on.project and add_on.charts]
"""Charts are rendered as if the cluster served the APIs of all these add-ons."""

_STABLE_KIND: Final = re.compile(r"(\S+/)?v\d+ \S+")
"""Kubernetes disables alpha and new beta APIs by default."""
_API_PATH: Final = re.compile(r"/apis/([^/]+/[^/]+)")


def served_apis(region: Region) -> list[str]:
    """Return each API as `GROUP/VERSION` and as `GROUP/VERSION/KIND`, as Helm's `Capabilities` lists them."""
    projects, apis = [], crd_apis(add_on_crds(region))
    for add_on in cluster_add_ons(region):
        # An add-on without paths runs outside the region's cluster.
        paths = add_on.paths(region)
        if paths and add_on.project is not None:
            projects.append(add_on.project)
        for path in paths:
            match = _API_PATH.fullmatch(path)
            if match is not None:
                apis.add(match[1])
    return sorted({*apis, *_existing_apis(region), *kind_apis(region.kubernetes, projects)})


def kind_apis(kubernetes: str, projects: Iterable[str] = ()) -> list[str]:
    """Return the APIs of a Kubernetes version and of projects in `schemas/lock.yaml`, in the same format."""
    kinds = list(_built_in_kinds(kubernetes))
    for project in projects:
        kinds += _kinds_by_project()[project]
    apis = set()
    for entry in kinds:
        api_version, kind = entry.split()
        apis |= {api_version, f"{api_version}/{kind}"}
    return sorted(apis)


def crd_apis(crds: Iterable[Manifest]) -> set[str]:
    """Return the APIs that CRDs serve, in the same format."""
    apis = set()
    for crd in crds:
        for version in mappings(crd, "spec", "versions"):
            if version.get("served"):
                api_version = f"{text(crd, 'spec', 'group')}/{text(version, 'name')}"
                apis |= {api_version, f"{api_version}/{text(crd, 'spec', 'names', 'kind')}"}
    return apis


def _existing_apis(region: Region) -> Iterator[str]:
    """Yield the APIs of the CRDs under `existing`. Only a bundled schema says which versions they serve."""
    identities = filter(None, map(ObjectId.read, region.existing))
    crds = {identity.name for identity in identities if identity.kind == "CustomResourceDefinition"}
    for entry in chain(*_kinds_by_project().values()) if crds else ():
        api_version, kind = entry.split()
        group, singular = api_version.partition("/")[0], kind.lower()
        plurals = (singular, f"{singular}s", f"{singular}es", f"{singular.removesuffix('y')}ies")
        if any(f"{plural}.{group}" in crds for plural in plurals):
            yield from (api_version, f"{api_version}/{kind}")


@cache
def _built_in_kinds(kubernetes: str) -> Sequence[str]:
    return [kind for kind in CoreSchemas.load(kubernetes).kinds if _STABLE_KIND.fullmatch(kind)]


@cache
def _kinds_by_project() -> Mapping[str, Sequence[str]]:
    return {upstream.project: upstream.kinds for upstream in read_lock(bundled.SCHEMAS)}
