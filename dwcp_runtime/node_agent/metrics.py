"""`/metrics`: the agent's figures in Prometheus' text format, under the names of the contract.

A new figure is a line in `Agent._figures`. Those of transfers and of copies are here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta

from charts_py.contract.processes import metrics as contract
from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.node_agent import recovery_point_watcher
from dwcp_runtime.node_agent.transfer_stats import Ledger
from dwcp_runtime.process.metrics import Figures
from dwcp_runtime.vms.recovery_points import drill_result
from dwcp_runtime.vms.recovery_points.drill_result import Drill
from dwcp_runtime.vms.recovery_points.scrub_state import OVERDUE_AFTER_INTERVALS


def of_transfers(ledger: Ledger) -> Figures:
    streams: Counter[tuple[str, str]] = Counter()
    rtt: dict[tuple[str], float] = {}
    for progress in ledger.running:
        region = ledger.region(progress)
        streams[region, progress.direction] += progress.streams
        if progress.rtt:
            rtt[(region,)] = max(rtt.get((region,), 0.0), progress.rtt)
    states = {True: contract.HEALTHY, False: contract.DEGRADED}
    return {
        contract.PACKET_LOSS: [((peer,), share) for peer, share in ledger.loss().items()],
        contract.ENCODED_BLOCKS: [((), ledger.encoded)],
        contract.ENCODING_FAILURES: [((), ledger.encoding_failures)],
        contract.CONNECTIONS: [
            ((peer, states[healthy]), count) for (peer, healthy), count in ledger.connections().items()
        ],
        contract.STREAMS: list(streams.items()),
        contract.LOST_STREAMS: [((peer,), count) for peer, count in ledger.lost_streams.items()],
        contract.RTT: list(rtt.items()),
        contract.RETRANSMITS: [((peer,), count) for peer, count in ledger.retransmits.items()],
        contract.WIRE_BYTES: list(ledger.wire.items()),
        contract.FILE_BYTES: list(ledger.durable.items()),
        contract.BLOCKS: list(ledger.blocks.items()),
        contract.BLOCK_FILE_BYTES: list(ledger.block_file.items()),
        contract.BLOCK_WIRE_BYTES: list(ledger.block_wire.items()),
        contract.LIMITED_SECONDS: list(ledger.limited.items()),
        contract.TRANSFERS: list(ledger.outcomes.items()),
    }


def of_copies(machines: Iterable[recovery_point_watcher.Figures], scrub_interval: timedelta) -> Figures:
    machines = list(machines)
    allowed = OVERDUE_AFTER_INTERVALS * scrub_interval.total_seconds()
    return {
        contract.VM_COPIES: [((each.vm,), each.copies) for each in machines],
        contract.VM_COPY_TIME: [((each.vm,), each.newest) for each in machines if each.newest is not None],
        contract.VM_COPY_DUE: [((each.vm,), each.due) for each in machines if each.due is not None],
        contract.VM_DAMAGED_COPIES: [((each.vm,), each.damaged) for each in machines],
        contract.VM_VERIFIED_TIME: [
            ((each.vm,), each.verified) for each in machines if each.verified is not None
        ],
        contract.VM_VERIFICATION_DUE: [
            ((each.vm,), each.unverified_since + allowed)
            for each in machines
            if each.unverified_since is not None
        ],
    }


def of_drill(last: Drill | None, wanted: Recovery) -> Figures:
    """Of all machines of a store that has some."""
    due = drill_result.due(last, wanted, datetime.now(UTC))
    return {
        contract.VM_DRILL_TIME: [((), last.held.timestamp())] if last and last.held else [],
        contract.VM_DRILL_DUE: [((), due.timestamp())] if due else [],
    }
