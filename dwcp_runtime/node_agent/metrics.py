"""Build the agent's Prometheus samples for transfers, recovery points and drills, as the contract defines.

To export another metric, add it here or in `Agent._metric_samples`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

from charts_py.contract.processes import metrics as contract
from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.node_agent import recovery_point_watcher
from dwcp_runtime.node_agent.transfer_stats import TransferStats
from dwcp_runtime.process.metrics import MetricSamples
from dwcp_runtime.vms.recovery_points import drill_result
from dwcp_runtime.vms.recovery_points.drill_result import DrillRecord
from dwcp_runtime.vms.recovery_points.scrub_state import OVERDUE_AFTER_INTERVALS


def transfer_samples(stats: TransferStats) -> MetricSamples:
    streams: Counter[tuple[str, str]] = Counter()
    rtt: dict[tuple[str], float] = {}
    for progress in stats.running:
        region = stats.region(progress)
        streams[region, progress.direction] += progress.streams
        if progress.rtt:
            rtt[(region,)] = max(rtt.get((region,), 0.0), progress.rtt)
    states = {True: contract.HEALTHY, False: contract.DEGRADED}
    return {
        contract.PACKET_LOSS: [((peer,), share) for peer, share in stats.loss().items()],
        contract.ENCODED_BLOCKS: [((), stats.encoded)],
        contract.ENCODING_FAILURES: [((), stats.encoding_failures)],
        contract.CONNECTIONS: [
            ((peer, states[healthy]), count) for (peer, healthy), count in stats.connections().items()
        ],
        contract.STREAMS: list(streams.items()),
        contract.LOST_STREAMS: [((peer,), count) for peer, count in stats.lost_streams.items()],
        contract.RTT: list(rtt.items()),
        contract.RETRANSMITS: [((peer,), count) for peer, count in stats.retransmits.items()],
        contract.WIRE_BYTES: list(stats.wire.items()),
        contract.FILE_BYTES: list(stats.durable.items()),
        contract.BLOCKS: list(stats.blocks.items()),
        contract.BLOCK_FILE_BYTES: list(stats.block_file.items()),
        contract.BLOCK_WIRE_BYTES: list(stats.block_wire.items()),
        contract.LIMITED_SECONDS: list(stats.limited.items()),
        contract.TRANSFERS: list(stats.outcomes.items()),
    }


def recovery_point_samples(
    vms: Iterable[recovery_point_watcher.VmMetrics], scrub_interval: timedelta
) -> MetricSamples:
    vms = list(vms)
    overdue_after = OVERDUE_AFTER_INTERVALS * scrub_interval.total_seconds()
    return {
        contract.VM_RECOVERY_POINTS: [((each.vm,), each.usable_points) for each in vms],
        contract.VM_MISSING_REASON: [
            ((each.vm, each.failure), 1) for each in vms if each.failure is not None
        ],
        contract.VM_RECOVERY_POINT_TIME: [
            ((each.vm,), each.newest) for each in vms if each.newest is not None
        ],
        contract.VM_RECOVERY_POINT_DUE: [((each.vm,), each.due) for each in vms if each.due is not None],
        contract.VM_DAMAGED_COPIES: [((each.vm,), each.damaged) for each in vms],
        contract.VM_VERIFIED_TIME: [((each.vm,), each.verified) for each in vms if each.verified is not None],
        contract.VM_VERIFICATION_DUE: [
            ((each.vm,), each.unverified_since + overdue_after)
            for each in vms
            if each.unverified_since is not None
        ],
    }


def drill_samples(last: DrillRecord | None, settings: Recovery) -> MetricSamples:
    """Return the samples for the drill (test failover) of all VMs in the replica store."""
    due = drill_result.next_due(last, settings, datetime.now(UTC))
    return {
        contract.VM_DRILL_TIME: [((), last.held.timestamp())] if last and last.held else [],
        contract.VM_DRILL_DUE: [((), due.timestamp())] if due else [],
    }
