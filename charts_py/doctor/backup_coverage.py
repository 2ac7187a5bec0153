"""Report the volumes that the backups leave out, and whether anything would alert about the backups."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract.accessors import mapping, mappings, walk
from charts_py.contract.backup_coverage.decision import State, classify, last_region_backup
from charts_py.contract.backup_coverage.inventory import Inventory
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.doctor import results
from charts_py.doctor.workloads import of_kind
from charts_py.resources.backup.coverage import region_namespaces
from charts_py.resources.prerequisites.prerequisites import Prerequisite
from charts_py.restore.cluster import Cluster
from charts_py.restore.coverage import read_listings
from charts_py.restore.decisions.errors import KubectlError, MissingApiError

VOLUMES: Final = "volume backups"
ALERTS: Final = "backup alerts"

_NOT_SYNCED: Final = results.unknown(
    VOLUMES, "not synced yet", "run this command again after the first backup"
)
_ROW_BY_STATE: Final = {State.LEFT_OUT: results.failed, State.UNVERIFIED: results.unknown}
_ROUTING_KEYS: Final = frozenset(
    {
        "config",
        "stringConfig",
        "configSecret",
        "useExistingSecret",
        "alertmanagerConfiguration",
        "alertmanagerConfigMatcherStrategy",
    }
)
"""The chart's values that can route NovaCron's alerts to a receiver."""


def check_volumes(
    region: Region, manifests: Sequence[Manifest], cluster: Cluster, pods: object
) -> Iterator[Prerequisite]:
    """`pods` is the response to a request for the cluster's pods."""
    inventory = Inventory(region_namespaces(region, manifests), time.time())
    try:
        read_listings(cluster, inventory.listings())
    except MissingApiError:
        yield _NOT_SYNCED
        return
    except KubectlError as error:
        yield results.unknown(VOLUMES, "not checked", str(error))
        return
    if "items" in mapping(pods):
        inventory.set_pods(mappings(pods, "items"))
    yield from _volume_rows(inventory)


def _volume_rows(inventory: Inventory) -> Iterator[Prerequisite]:
    if not any(each.is_generated for each in inventory.schedules):
        yield _NOT_SYNCED
        return

    volumes = classify(inventory)
    counts = Counter(each.state for each in volumes)
    totals = ", ".join(f"{counts[state]} {state.value}" for state in State if counts[state]) or "no volumes"
    last = last_region_backup(inventory)
    found = f"{totals} (last backup: {last.name if last else 'none'})"
    if any(each.cause for each in volumes):
        yield results.warning(VOLUMES, found, "see the following rows")
    else:
        yield results.passed(VOLUMES, found)

    if last is not None and last.phase != "Completed":
        advice = f"read the errors in `velero backup describe {last.name} --details`"
        yield results.warning("last backup", f"{last.name} is {last.phase}", advice)

    for volume in volumes:
        if volume.cause is not None:
            row = _ROW_BY_STATE.get(volume.state, results.warning)
            yield row(f"backup of {volume.claim}", volume.summary, volume.cause.advice)
        elif volume.state is State.EXCLUDED and not volume.claim.is_ephemeral:
            yield results.passed(f"PVC {volume.claim}", "excluded from backups on purpose")


def check_alerts(region: Region, manifests: Sequence[Manifest]) -> Iterator[Prerequisite]:
    silent = "nothing alerts you if a backup fails or leaves out a volume"
    alerts = []
    for rules in of_kind(manifests, "PrometheusRule"):
        alerts += [name for _, name in walk(rules, "spec.groups[].rules[].alert")]

    if not region.monitoring.prometheus:
        yield results.warning(ALERTS, silent, f"set {results.fleet_line('monitoring.prometheus', True)}")
    elif not any(name.startswith("NovaCronBackup") for name in alerts):
        advice = "keep the backup alerts in NovaCron's PrometheusRule, unless you deploy them yourself"
        yield results.warning(ALERTS, silent, advice)
    elif _has_default_alertmanager(region):
        advice = "add a receiver as docs/guides/monitoring.md describes"
        yield results.warning(ALERTS, "the fleet gives Alertmanager no receiver", advice)


def _has_default_alertmanager(region: Region) -> bool:
    """The chart's default configuration discards every alert."""
    if region.add_ons is None or not region.add_ons.prometheus.managed:
        return False
    values = mapping(region.add_ons.prometheus.values, "kube-prometheus-stack", "alertmanager")
    return (
        _ROUTING_KEYS.isdisjoint([*values, *mapping(values, "alertmanagerSpec")])
        and values.get("enabled") is not False
    )
