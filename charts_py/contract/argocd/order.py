"""Write and read the order of a rollout in the annotations of a region's Application.

`resources/argocd/order_policy.py` enforces that order.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.durations import duration_seconds
from charts_py.contract.manifest import Manifest

MIN_WAVE_DELAY_SECONDS: Final = 2
"""The lowest safe `ARGOCD_SYNC_WAVE_DELAY`. Caches need this time to see what the previous wave applied."""

MAX_SOAKS: Final = 2
"""An unready pod restarts a soak, but only up to this many soaks after the sync.

Argo CD reports a crash and a new replica alike, so autoscaling would otherwise hold a release forever.
"""

FINAL_PART_DIVISOR: Final = 5
MAX_FINAL_PART_SECONDS: Final = 90
"""A region must always be healthy for the last fifth of the soak, or for this long if that is shorter.

This holds a crash loop that is briefly Ready. Together with one retry, it must fit between two scale-ups.
"""


def to_annotations(waves: Iterable[Sequence[str]], soak_seconds: int) -> dict[str, str]:
    """Return the annotations for these waves, each of which is a list of regions."""
    result = {}
    if listed := " ".join(",".join(regions) for regions in waves):
        result[labels.WAVES] = listed
    if soak_seconds:
        result[labels.SOAK] = f"{soak_seconds}s"
    return result


def earlier_regions(application: Manifest) -> list[str]:
    """Return the regions that must run a commit before this Application gets it."""
    region = text(application, "metadata", "labels", labels.REGION)
    earlier = []
    for wave in text(application, "metadata", "annotations", labels.WAVES).split():
        regions = wave.split(",")
        if region in regions:
            break
        earlier += regions
    return earlier


def soak_end(application: Manifest) -> datetime | None:
    """Return when the last change has soaked if the region stays healthy, or None if nothing has to soak."""
    soak = text(application, "metadata", "annotations", labels.SOAK)
    status = mapping(application, "status")
    history = mappings(status, "history")
    changed_at = text(status, "operationState", "finishedAt")
    if history and text(status, "operationState", "phase") in ("", "Succeeded"):
        changed_at = text(history[-1], "deployedAt")  # the history omits self-heal
    if not soak or not changed_at:
        return None

    seconds = int(duration_seconds(soak))
    final_part = timedelta(seconds=min(seconds // FINAL_PART_DIVISOR, MAX_FINAL_PART_SECONDS))
    healthy_since = datetime.fromisoformat(max(changed_at, text(status, "health", "lastTransitionTime")))
    restarted_end = healthy_since + timedelta(seconds=seconds)
    limit = datetime.fromisoformat(changed_at) + timedelta(seconds=MAX_SOAKS * seconds)
    return max(min(restarted_end, limit), healthy_since + final_part)
