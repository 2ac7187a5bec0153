"""Poll the region's replica store for the state of its links to other regions."""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from dwcp_runtime.operator.caches import Caches
from dwcp_runtime.operator.decisions.link_report import parse_links, stabilize_links, unknown_links
from dwcp_runtime.operator.decisions.region_status import has_dwcp
from dwcp_runtime.operator.kube.kind import PODS
from dwcp_runtime.operator.pod_client import PodClient, PodError

POLL_INTERVAL_SECONDS: Final = 15.0
"""The replica store probes each link at the same interval."""

MAX_FAILED_POLLS: Final = 3
"""The links are reported as unknown after this many failed polls in a row."""

_STORE_POD: Final = f"{names.DWCP_STORE}-0"


class LinkMonitor:
    def __init__(self, caches: Caches, pod_client: PodClient) -> None:
        self.entries: list[dict[str, Any]] | None = None
        """The links as entries of the region's status, or None before the first poll."""
        self._caches = caches
        self._pod_client = pod_client
        self._failed_polls = 0

    async def run(self) -> float:
        """Poll once, and return the seconds until the next poll."""
        region = self._caches.region
        if region is None:
            return POLL_INTERVAL_SECONDS
        previous = self.entries
        if previous is None:
            previous = (region.get("status") or {}).get("links") or []
        if not has_dwcp(region["spec"]):
            self.entries = []
            return POLL_INTERVAL_SECONDS
        pod_list = await self._caches.kube.get(PODS.path, {"fieldSelector": f"metadata.name={_STORE_POD}"})
        try:
            (pod,) = pod_list.get("items") or []
            self.entries = stabilize_links(previous, parse_links(await self._pod_client.links(pod)))
            self._failed_polls = 0
        except (PodError, ValueError):
            self._failed_polls += 1
            if self._failed_polls >= MAX_FAILED_POLLS:
                self.entries = unknown_links(previous, f"the replica store {_STORE_POD} is not responding")
        return POLL_INTERVAL_SECONDS
