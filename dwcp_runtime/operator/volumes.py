"""Lets volumes grow to the size that the fleet asks for: those of the members and the store's."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.operator.caches import Caches, known, only
from dwcp_runtime.operator.decisions.volume_plan import plan, sizes
from dwcp_runtime.operator.events import tell
from dwcp_runtime.operator.kube.kind import CLAIMS, STORAGE_CLASSES

AGAIN_SECONDS: Final = 60.0
"""How often a class that lets no volume grow is looked at again."""


class Volumes:
    def __init__(self, caches: Caches) -> None:
        self.problem: str | None = None
        """Why they can't have the size that is asked for."""
        self.growing: str | None = None
        """Which of them don't have it yet. An accepted claim is only a wish: the driver may refuse."""
        self._caches = caches

    async def run(self) -> float | None:
        """Ask for every growth that is due; in how many seconds to look again."""
        caches = self._caches
        region = caches.region
        if region is None or not known(caches.claims):
            return None
        wanted = sizes(region["spec"], members=only(caches.stateful_set))
        claims = dict(caches.claims.objects)
        # Classes are only asked for where something should grow.
        first = plan(wanted=wanted, claims=claims.values(), growing={})
        growing = {name: await self._can_grow(name) for name in first.stuck}
        found = plan(wanted=wanted, claims=claims.values(), growing=growing)
        self.problem, self.growing = found.problem, found.growing
        for claim, size in found.growth.items():
            if claim not in caches.claims.objects:
                # It went meanwhile, and only its StatefulSet makes a new one.
                continue
            body = {"spec": {"resources": {"requests": {"storage": size}}}}
            # With the version that this was decided on: somebody may have asked for more since.
            version = claims[claim]["metadata"]["resourceVersion"]
            caches.claims.learn(await caches.kube.merge(CLAIMS.one(claim), body, version=version))
            await tell(caches.kube, region, "VolumeGrows", f"expanding {claim} to {size}")
        return AGAIN_SECONDS if found.problem else None

    async def _can_grow(self, name: str) -> bool:
        found = await self._caches.kube.find(STORAGE_CLASSES.one(name)) if name else None
        return bool(found and found.get("allowVolumeExpansion"))
