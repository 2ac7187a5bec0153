"""Somebody else's platform in a cluster that is a region already."""

from __future__ import annotations

import json
from pathlib import Path
from tempfile import TemporaryDirectory

from dwcp_runtime.operator.decisions.delivery import objects
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.kind import Kind
from tests.e2e.delivery_clusters import REGIONS, People, claim, eventually, platform
from tests.harness.report import CheckError
from tests.operator.hub_harness import Party

US, EU, _ = REGIONS
VOLUME = "data-novacron-consensus-1"


async def _content(of: People, region: str) -> dict[str, str]:
    """Every byte that a region has."""
    found = {}
    stored = [Kind("v1", each, None) for each in ("PersistentVolumeClaim", "Secret")]
    for each in (*objects.kinds(), *stored):
        path = each.path
        try:
            items = (await of.apis[region].get(path))["items"]
        except KubeError as error:
            if error.status != 404:
                raise
            continue
        found |= {f"{path} {one['metadata']['name']}": json.dumps(one, sort_keys=True) for one in items}
    return found


async def _unchanged(of: People, before: dict[str, str]) -> None:
    after = await _content(of, US)
    if changed := sorted(path for path in before.keys() | after if before.get(path) != after.get(path)):
        raise CheckError(f"changed in {US}: {changed}")


async def _is_calm(of: People) -> dict[str, str]:
    """What the region has as soon as nothing changes any more."""
    seen: list[dict[str, str]] = [{}]

    async def look() -> object:
        before, seen[0] = seen[0], await _content(of, US)
        return before == seen[0]

    await eventually(look)
    return seen[0]


async def same_names(of: People) -> None:
    """The other hub is played, and the region's API server is real."""
    await of.apis[US].apply(kind.CLAIMS.one(VOLUME), claim(VOLUME))
    before = await _is_calm(of)
    theirs, name = Party("theirs"), platform()["metadata"]["name"]
    with TemporaryDirectory() as folder:
        async with theirs.works(Path(folder)):
            await theirs.lead(US, of.clusters.secret(US)["stringData"])
            await theirs.apply(US, of=name, deletionPolicy="Delete")

            async def refused() -> object:
                return (found := theirs.ready(name))[1] == "ClusterTaken" or found

            await eventually(refused)
            await theirs.end(name)
    await _unchanged(of, before)
