"""Render API responses as plain text for clients that accept `text/plain`.

Untrusted text is escaped, so it can neither forge a line nor send control sequences to a terminal.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Final
from urllib.parse import quote, urlencode

from charts_py.contract.access import http_paths
from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import align_columns, format_size
from dwcp_runtime.api.models.images import Images, Replications
from dwcp_runtime.api.models.region_status import Agents, Consensus, Link, RegionStatusResponse, Transfers
from dwcp_runtime.api.models.vms import Capacity, Point, Retention, Vm, Vms, VmWithPoints
from dwcp_runtime.vms.recovery_models import BootOrderVm, Drill, Recovery
from dwcp_runtime.vms.recovery_points.capacity import RetentionCost
from dwcp_runtime.vms.recovery_points.store_layout import NOT_DAMAGE

_UNKNOWN: Final = "-"
_DURATION_UNITS: Final = ((1, "s"), (60, "min"), (3600, "h"), (86400, "days"))
_TIME_FORMAT: Final = "%Y-%m-%dT%H:%M:%SZ"


def format_region(status: RegionStatusResponse) -> str:
    sections = [
        [
            f"{status.region} in {status.environment}, {status.seen_at:{_TIME_FORMAT}}",
            *([f"! {each}" for each in status.problems] or ["No known problems"]),
        ],
        _consensus(status.consensus),
        _agents(status.agents),
        _links(status.links),
        _transfers(status.transfers),
    ]
    return "\n\n".join("\n".join(map(escape_line, lines)) for lines in sections) + "\n"


def _consensus(consensus: Consensus) -> Iterator[str]:
    quorum = consensus.quorum
    if quorum is None:
        yield f"Consensus: {consensus.error or 'quorum status unknown'}"
    else:
        yield (
            f"Consensus: quorum {'held' if quorum.held else 'lost'}, {quorum.healthy} of {quorum.voters} "
            f"voters reachable, {quorum.size} needed"
        )
    rows = [
        (
            member.name or "(not started)",
            "learner" if member.learner else "leader" if member.name == consensus.leader else "voter",
            "reachable" if member.reachable else "unreachable",
            _number(member.lag),
        )
        for member in consensus.members
    ]
    yield from _table(("MEMBER", "ROLE", "STATE", "LAG"), rows)


def _agents(agents: Agents | None) -> Iterator[str]:
    if agents is None:
        yield "Agents: none in this region"
    elif agents.error is not None:
        yield f"Agents: {agents.error}"
    else:
        yield f"Agents: {agents.reachable} of {len(agents.each)} reachable"
        unreachable = [(each.address, each.error) for each in agents.each if each.error is not None]
        yield from _table(("UNREACHABLE", "REASON"), unreachable)


def _links(links: Sequence[Link]) -> Iterator[str]:
    yield f"Links: {len(links)}"
    rows = [
        (
            link.region,
            link.endpoint,
            str(link.transfers),
            str(link.streams),
            None if link.rtt is None else f"{link.rtt * 1000:.1f} ms",
            None if link.loss is None else f"{link.loss:.2%}",
            _number(link.path_mtu),
        )
        for link in links
    ]
    yield from _table(("REGION", "ENDPOINT", "TRANSFERS", "STREAMS", "ROUND TRIP", "LOSS", "MTU"), rows)


def _transfers(transfers: Transfers) -> Iterator[str]:
    yield f"Active transfers: {transfers.running}"
    rows = [
        (
            transfer.name,
            _direction(transfer.direction, transfer.peer),
            format_progress(transfer.durable, transfer.size),
            f"{format_size(transfer.rate)}/s",
            transfer.error or transfer.limit,
        )
        for transfer in transfers.each
    ]
    yield from _table(("FILE", "PEER", "DONE", "RATE", "LIMITED BY"), rows)


def format_images(page: Images, filters: Mapping[str, str]) -> str:
    """Render a page of images. `filters` are the query parameters to repeat in the link to the next page."""
    rows = [
        (
            image.name,
            format_size(image.size),
            f"{image.modified:{_TIME_FORMAT}}",
            None if image.source is None else image.source.region,
        )
        for image in page.images
    ]
    lines = [f"Images: {len(rows)}{' and more' if page.next else ''}"]
    lines += _table(("NAME", "SIZE", "MODIFIED", "SOURCE REGION"), rows)
    if page.next:
        query = urlencode({**filters, "after": page.next}, quote_via=quote, safe="")
        lines.append(f"Next page: GET {http_paths.API_IMAGES}?{query}")
    return "\n".join(lines) + "\n"


def format_replications(listing: Replications) -> str:
    rows = [
        (
            job.id,
            job.name,
            _direction(job.direction, job.region),
            job.state,
            format_progress(job.durable, job.size),
            f"{format_size(job.rate)}/s",
            job.error or job.limit,
        )
        for job in listing.replications
    ]
    headings = ("ID", "IMAGE", "REGION", "STATE", "DONE", "RATE", "REASON")
    missing = [] if listing.error is None else [f"Queued jobs are not shown: {listing.error}"]
    return "\n".join((f"Replications: {len(rows)}", *missing, *_table(headings, rows))) + "\n"


def format_vms(page: Vms) -> str:
    rows = [
        (each.name, *_latest_point_cells(each), _source_host(each), each.region, "; ".join(remarks(each)))
        for each in page.vms
    ]
    lines = [f"VMs: {len(page.vms)}{' and more' if page.next else ''}"]
    lines += _table(
        ("NAME", "LATEST RECOVERY POINT", "AGE", "TARGET RPO", "QUIESCED", "SOURCE", "REGION", "NOTES"), rows
    )
    lines += _capacity(page.capacity)
    if page.next:
        lines.append(f"Next page: GET {http_paths.API_VMS}?after={quote(page.next, safe='')}")
    if page.drill is not None:
        lines.append(_drill(page.drill))
    return "\n".join(lines) + "\n"


def format_boot_order(boot_order: Recovery) -> str:
    rows = [
        (
            str(entry.group),
            entry.name,
            entry.point,
            None if entry.age is None else format_duration(entry.age),
            "; ".join(_boot_order_remarks(entry)),
        )
        for entry in boot_order.machines
    ]
    lines = [f"VMs in boot order: {len(rows)}"]
    lines += _table(("GROUP", "NAME", "LATEST RECOVERY POINT", "AGE", "NOTES"), rows)
    lines.append("No test failover has run yet" if boot_order.drill is None else _drill(boot_order.drill))
    return "\n".join(lines) + "\n"


def _boot_order_remarks(entry: BootOrderVm) -> Iterator[str]:
    if entry.takeover is not None:
        yield f"failed over at {entry.takeover.at:{_TIME_FORMAT}} by {entry.takeover.by}"
    if entry.why:
        yield entry.why


def _drill(last: Drill) -> str:
    summary = f"Last test failover: {last.at:{_TIME_FORMAT}}, {last.answered} of {last.machines} VMs booted"
    if last.answered == last.machines:
        return f"{summary} within {format_duration(last.seconds)}"
    return f"{summary}; " + (
        "no test has passed yet" if last.held is None else f"last passed at {last.held:{_TIME_FORMAT}}"
    )


def _source_host(vm: Vm) -> str | None:
    return vm.owner or (vm.newest.host if vm.newest else None)


def _latest_point_cells(vm: Vm) -> tuple[str | None, ...]:
    newest = vm.newest
    if newest is None:
        return None, None, None, None
    return (
        f"{newest.instant:{_TIME_FORMAT}}",
        format_duration(newest.age),
        _target_rpo(newest),
        _quiesced(newest),
    )


def _target_rpo(newest: Point) -> str | None:
    return None if newest.every is None or newest.stopped else format_duration(newest.every)


def _capacity(capacity: Capacity | None) -> Iterator[str]:
    if capacity is not None:
        yield f"Replica store: {format_size(capacity.used)} used, {format_size(capacity.free)} free"


def retention_summary(retention: Retention) -> str:
    cost = RetentionCost(retention.point_bytes, retention.keep, retention.history, retention.available_bytes)
    return cost.describe(format_size)


def format_vm(vm: VmWithPoints) -> str:
    newest = vm.newest
    summary = (
        "no recovery point"
        if newest is None
        else f"the latest recovery point is {format_duration(newest.age)} old"
    )
    if newest is not None and (target := _target_rpo(newest)):
        summary += f" (target RPO: {target})"
    lines = [f"{vm.name} in {vm.region}: {summary}", *remarks(vm)]
    lines.append(f"Last verified: {_verified(vm.verified)}")
    if vm.retention is not None and vm.retention.fits:
        lines.append(vm.retention.summary)
    lines += _capacity(vm.capacity)
    lines += [
        f"{'unavailable' if reason.endswith(NOT_DAMAGE) else 'damaged'}: {point}: {reason}"
        for point, reason in vm.damaged.items()
    ]
    rows = [
        (
            recovery_point.point,
            format_duration(recovery_point.age),
            _quiesced(recovery_point),
            " ".join(
                f"{disk.name}:{format_size(disk.size).replace(' ', '')}" for disk in recovery_point.disks
            ),
            recovery_point.host,
            _verified(recovery_point.verified),
            _point_notes(recovery_point),
        )
        for recovery_point in reversed(vm.points)
    ]
    lines += _table(("RECOVERY POINT", "AGE", "QUIESCED", "DISKS", "SOURCE", "VERIFIED", "NOTES"), rows)
    if newest is not None:
        path = f"{http_paths.API_VMS}/{quote(vm.name, safe='')}/start"
        lines.append(f"Failover script: GET {path}?for={newest.hypervisor}")
    return "\n".join(map(escape_line, lines)) + "\n"


def _verified(at: datetime | None) -> str:
    return "not yet" if at is None else f"{at:{_TIME_FORMAT}}"


def _quiesced(point: Point) -> str:
    return "yes" if point.frozen else "no"


def _point_notes(point: Point) -> str:
    reason = [] if point.frozen or not point.not_frozen_why else [f"not quiesced: {point.not_frozen_why}"]
    excluded = [f"excludes {', '.join(point.left_out)}"] if point.left_out else []
    return "; ".join([*(["diverged (sent by the old source)"] if point.late else []), *excluded, *reason])


def remarks(vm: Vm) -> Iterator[str]:
    """Yield the notes that an operator needs to know about a VM."""
    if vm.called not in (None, vm.name):
        yield f"named {vm.called} on its host" + (f", with the UUID {vm.uuid}" if vm.uuid else "")
    failover = vm.takeover
    if failover is not None:
        yield f"failed over at {failover.at:{_TIME_FORMAT}} by {failover.by}"
    if vm.damaged_points:
        yield f"damaged recovery points: {vm.damaged_points}"
    if vm.unchecked_points:
        yield f"older recovery points not yet checked since the replica store started: {vm.unchecked_points}"
    if vm.late:
        yield f"diverged recovery points from the old source: {vm.late}"
    if vm.newest and (encrypted := [disk.name for disk in vm.newest.disks if disk.encrypted]):
        yield f"encrypted on the source host but NOT encrypted here: {', '.join(encrypted)}"
    if vm.newest is not None and vm.newest.left_out:
        yield f"disks that are not replicated: {', '.join(vm.newest.left_out)}"
    if vm.newest is not None and vm.newest.stopped and failover is None and not vm.why:
        yield "stopped on its host, so no further recovery point is due"
    if vm.retention is not None and not vm.retention.fits:
        yield vm.retention.summary
    if vm.why:
        yield vm.why


def _table(headings: Sequence[str], rows: Iterable[Sequence[str | None]]) -> Iterator[str]:
    """Yield the lines of a table with aligned columns, or nothing if there are no rows."""
    cells = [[escape_line(cell or _UNKNOWN) for cell in row] for row in rows]
    if cells:
        yield from (f"  {line}" for line in align_columns([headings, *cells]))


def _number(value: int | None) -> str | None:
    return None if value is None else str(value)


def format_progress(durable: int, total: int) -> str:
    """Format the percentage of a file that has arrived, rounded down."""
    return f"{100 * durable // total}% of {format_size(total)}" if total else _UNKNOWN


def _direction(direction: str, peer: str) -> str:
    return f"{'to' if direction == 'out' else 'from'} {peer}"


def format_duration(seconds: float) -> str:
    """Format a duration in a unit with few digits, rounded down: 119 minutes are not shown as 2 hours."""
    length, unit = max(
        (each for each in _DURATION_UNITS if 2 * each[0] <= seconds), default=_DURATION_UNITS[0]
    )
    return f"{int(seconds / length)} {unit}"
