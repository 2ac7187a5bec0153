"""Asks the region's store how its ways to other regions are."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from dwcp_runtime.operator.caches import Caches
from dwcp_runtime.operator.decisions.link_report import read_links, steady, unknown
from dwcp_runtime.operator.decisions.region_status import has_store
from dwcp_runtime.operator.kube.kind import PODS
from dwcp_runtime.operator.pod_client import PodClient, PodError

LOOK_SECONDS: Final = 15.0
"""How often. The store tries each way as often."""

PATIENCE: Final = 3
"""After so many looks without an answer nothing is claimed any more."""

_STORE: Final = f"{names.DWCP_STORE}-0"


class Links:
    def __init__(self, caches: Caches, pods: PodClient) -> None:
        self.found: list[dict[str, Any]] | None = None
        """As the region's status has them; None before the store was asked."""
        self._caches = caches
        self._pods = pods
        self._silent = 0

    async def run(self) -> float:
        """Ask once; in how many seconds to look again."""
        region = self._caches.region
        if region is None:
            return LOOK_SECONDS
        before = self.found
        if before is None:
            before = (region.get("status") or {}).get("links") or []
        if not has_store(region["spec"]):
            self.found = []
            return LOOK_SECONDS
        store = await self._caches.kube.get(PODS.path, {"fieldSelector": f"metadata.name={_STORE}"})
        try:
            (pod,) = store.get("items") or []
            self.found = steady(before, read_links(await self._pods.links(pod)))
            self._silent = 0
        except (PodError, ValueError):
            self._silent += 1
            if self._silent >= PATIENCE:
                self.found = unknown(before, f"the replica store {_STORE} is not responding")
        return LOOK_SECONDS
