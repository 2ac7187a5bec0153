"""Decide which PostgreSQL replicas can never follow the primary again.

A primary that loses its zone's network keeps sending changes to the replica beside it. No other zone confirms
them, so the next primary starts its timeline before them. CloudNativePG rewinds the former primary, but not
that replica. It stays Ready and serves old rows forever, or fails to start if it was restarted.

A timeline number cannot prove this, because a healthy replica reports the new one only after a checkpoint.
The proof is the message in which the replica's recovery process rejects the primary's timeline.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import parse_time

_REJECTION: Final = re.compile(
    r"(?:new|requested) timeline (?P<timeline>\d+) "
    r"(?:forked off|is not a child of|does not contain minimum recovery point) "
)


@dataclass(frozen=True, kw_only=True)
class Suspects:
    timeline: int
    """The timeline of the primary."""
    replicas: tuple[str, ...]
    """The replicas that have not reported this timeline."""


def find_suspects(cluster: Manifest) -> Suspects | None:
    """Return the replicas to examine, or None if there is no primary to copy a new replica from.

    That is the case during a failover, and in a standby region, where every instance is in recovery.
    """
    status = cluster.get("status") or {}
    primary, reports = status.get("currentPrimary", ""), status.get("instancesReportedState") or {}
    timeline = value_at(reports, primary, "timeLineID")
    if primary != status.get("targetPrimary") or not value_at(reports, primary, "isPrimary") or not timeline:
        return None
    instances = status.get("instanceNames") or ()
    replicas = tuple(name for name in instances if value_at(reports, name, "timeLineID") != timeline)
    return Suspects(timeline=timeline, replicas=replicas)


def is_instance_of(pod: Manifest, cluster: Manifest) -> bool:
    owners = pod["metadata"].get("ownerReferences") or ()
    return any(owner["uid"] == cluster["metadata"]["uid"] for owner in owners)


def predates_primary(pvc: Manifest, cluster: Manifest) -> bool:
    """Return whether the replica existed before the failover.

    A copy of the current primary fails for another reason, such as a foreign history file in the archive.
    Every further copy would fail too, and leave a retained volume behind.
    """
    promoted = value_at(cluster, "status", "currentPrimaryTimestamp")
    return bool(promoted) and parse_time(pvc["metadata"]["creationTimestamp"]) < parse_time(promoted)


def find_rejection(log_lines: Iterable[bytes], timeline: int) -> str | None:
    """Return the message in which a replica rejects the timeline, if its log has one."""
    for line in log_lines:
        record = _postgresql_record(line)
        # A client can make its own session log any text.
        if value_at(record, "backend_type") != "startup":
            continue
        message = str(value_at(record, "message"))
        if (rejection := _REJECTION.match(message)) and int(rejection["timeline"]) == timeline:
            return message
    return None


def _postgresql_record(line: bytes) -> Any:
    """Return what PostgreSQL logged. CloudNativePG wraps it in JSON, between messages of its own."""
    try:
        return value_at(json.loads(line), "record")
    except ValueError:
        return None
