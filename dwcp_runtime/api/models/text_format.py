"""Answers as pages for people. What comes from elsewhere can neither forge a line nor steer a terminal."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Final
from urllib.parse import quote, urlencode

from charts_py.contract.access import http_paths
from charts_py.contract.program.terminal import line
from dwcp_runtime.api.models.images import Images, Replications
from dwcp_runtime.api.models.recovery import Drill, Machine, Recovery
from dwcp_runtime.api.models.region_status import Agents, Consensus, Link, RegionNow, Transfers
from dwcp_runtime.api.models.vms import Capacity, Point, Retention, Vm, Vms, VmWithPoints
from dwcp_runtime.vms.recovery_points.capacity import RetentionCost
from dwcp_runtime.vms.recovery_points.store_layout import AWAITS_VERIFICATION

_UNKNOWN: Final = "-"
_TIMES: Final = ((1, "s"), (60, "min"), (3600, "h"), (86400, "days"))
_UNITS: Final = ("B", "KiB", "MiB", "GiB", "TiB")
_WHEN: Final = "%Y-%m-%dT%H:%M:%SZ"


def region(now: RegionNow) -> str:
    sections = [
        [
            f"{now.region} in {now.environment}, {now.seen_at:{_WHEN}}",
            *([f"! {each}" for each in now.problems] or ["No known problems"]),
        ],
        _consensus(now.consensus),
        _agents(now.agents),
        _links(now.links),
        _transfers(now.transfers),
    ]
    return "\n\n".join("\n".join(map(line, lines)) for lines in sections) + "\n"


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
            each.name or "(not started)",
            "learner" if each.learner else "leader" if each.name == consensus.leader else "voter",
            "reachable" if each.reachable else "unreachable",
            _number(each.lag),
        )
        for each in consensus.members
    ]
    yield from _table(("MEMBER", "ROLE", "STATE", "LAG"), rows)


def _agents(agents: Agents | None) -> Iterator[str]:
    if agents is None:
        yield "Agents: none in this region"
    elif agents.error is not None:
        yield f"Agents: {agents.error}"
    else:
        yield f"Agents: {agents.reachable} of {len(agents.each)} reachable"
        away = [(each.address, each.error) for each in agents.each if each.error is not None]
        yield from _table(("UNREACHABLE", "REASON"), away)


def _links(links: Sequence[Link]) -> Iterator[str]:
    yield f"Links: {len(links)}"
    rows = [
        (
            each.region,
            each.endpoint,
            str(each.transfers),
            str(each.streams),
            None if each.rtt is None else f"{each.rtt * 1000:.1f} ms",
            None if each.loss is None else f"{each.loss:.2%}",
            _number(each.path_mtu),
        )
        for each in links
    ]
    yield from _table(("REGION", "ENDPOINT", "TRANSFERS", "STREAMS", "ROUND TRIP", "LOSS", "MTU"), rows)


def _transfers(transfers: Transfers) -> Iterator[str]:
    yield f"Active transfers: {transfers.running}"
    rows = [
        (
            each.name,
            _direction(each.direction, each.peer),
            done(each.durable, each.size),
            f"{_size(each.rate)}/s",
            each.error or each.limit,
        )
        for each in transfers.each
    ]
    yield from _table(("FILE", "PEER", "DONE", "RATE", "LIMITED BY"), rows)


def images(found: Images, also: Mapping[str, str]) -> str:
    """`also`: what else was asked for than where to go on."""
    rows = [
        (
            each.name,
            _size(each.size),
            f"{each.modified:{_WHEN}}",
            None if each.source is None else each.source.region,
        )
        for each in found.images
    ]
    lines = [f"Images: {len(rows)}{' and more' if found.next else ''}"]
    lines += _table(("NAME", "SIZE", "MODIFIED", "SOURCE REGION"), rows)
    if found.next:
        query = urlencode({**also, "after": found.next}, quote_via=quote, safe="")
        lines.append(f"Next page: GET {http_paths.API_IMAGES}?{query}")
    return "\n".join(lines) + "\n"


def replications(found: Replications) -> str:
    rows = [
        (
            each.id,
            each.name,
            _direction(each.direction, each.region),
            each.state,
            done(each.durable, each.size),
            f"{_size(each.rate)}/s",
            each.error or each.limit,
        )
        for each in found.replications
    ]
    head = ("ID", "IMAGE", "REGION", "STATE", "DONE", "RATE", "REASON")
    missing = [] if found.error is None else [f"Queued jobs are not shown: {found.error}"]
    return "\n".join((f"Replications: {len(rows)}", *missing, *_table(head, rows))) + "\n"


def vms(found: Vms) -> str:
    rows = [
        (each.name, *_newest(each), _sender(each), each.region, "; ".join(remarks(each)))
        for each in found.vms
    ]
    lines = [f"VMs: {len(found.vms)}{' and more' if found.next else ''}"]
    lines += _table(
        ("NAME", "LATEST RECOVERY POINT", "AGE", "TARGET RPO", "QUIESCED", "SOURCE", "REGION", "NOTES"), rows
    )
    lines += _capacity(found.capacity)
    if found.next:
        lines.append(f"Next page: GET {http_paths.API_VMS}?after={quote(found.next, safe='')}")
    if found.drill is not None:
        lines.append(_drill(found.drill))
    return "\n".join(lines) + "\n"


def recovery(found: Recovery) -> str:
    rows = [
        (
            str(each.group),
            each.name,
            each.point,
            None if each.age is None else duration(each.age),
            "; ".join(_order_remarks(each)),
        )
        for each in found.machines
    ]
    lines = [f"VMs in boot order: {len(rows)}"]
    lines += _table(("GROUP", "NAME", "LATEST RECOVERY POINT", "AGE", "NOTES"), rows)
    lines.append("No test failover has run yet" if found.drill is None else _drill(found.drill))
    return "\n".join(lines) + "\n"


def _order_remarks(found: Machine) -> Iterator[str]:
    if found.takeover is not None:
        yield f"failed over at {found.takeover.at:{_WHEN}} by {found.takeover.by}"
    if found.why:
        yield found.why


def _drill(last: Drill) -> str:
    ended = f"Last test failover: {last.at:{_WHEN}}, {last.answered} of {last.machines} VMs booted"
    if last.answered == last.machines:
        return f"{ended} within {duration(last.seconds)}"
    return f"{ended}; " + (
        "no test has passed yet" if last.held is None else f"last passed at {last.held:{_WHEN}}"
    )


def _sender(found: Vm) -> str | None:
    return found.owner or (found.newest.host if found.newest else None)


def _newest(found: Vm) -> tuple[str | None, ...]:
    newest = found.newest
    if newest is None:
        return None, None, None, None
    return f"{newest.instant:{_WHEN}}", duration(newest.age), _target_rpo(newest), _frozen(newest)


def _target_rpo(newest: Point) -> str | None:
    return None if newest.every is None or newest.stopped else duration(newest.every)


def _capacity(capacity: Capacity | None) -> Iterator[str]:
    if capacity is not None:
        yield f"Replica store: {_size(capacity.used)} used, {_size(capacity.free)} free"


def retention_summary(retention: Retention) -> str:
    cost = RetentionCost(retention.point_bytes, retention.keep, retention.history, retention.available_bytes)
    return cost.describe(_size)


def vm(found: VmWithPoints) -> str:
    newest = found.newest
    copies = (
        "no recovery point" if newest is None else f"the latest recovery point is {duration(newest.age)} old"
    )
    if newest is not None and (target := _target_rpo(newest)):
        copies += f" (target RPO: {target})"
    lines = [f"{found.name} in {found.region}: {copies}", *remarks(found)]
    lines.append(f"Last verified: {_verified(found.verified)}")
    if found.retention is not None and found.retention.fits:
        lines.append(found.retention.summary)
    lines += _capacity(found.capacity)
    lines += [
        f"{'unavailable' if why.endswith(AWAITS_VERIFICATION) else 'damaged'}: {point}: {why}"
        for point, why in found.damaged.items()
    ]
    rows = [
        (
            each.point,
            duration(each.age),
            _frozen(each),
            " ".join(f"{disk.name}:{_size(disk.size).replace(' ', '')}" for disk in each.disks),
            each.host,
            _verified(each.verified),
            _state(each),
        )
        for each in reversed(found.points)
    ]
    lines += _table(("RECOVERY POINT", "AGE", "QUIESCED", "DISKS", "SOURCE", "VERIFIED", "NOTES"), rows)
    if newest is not None:
        path = f"{http_paths.API_VMS}/{quote(found.name, safe='')}/start"
        lines.append(f"Failover script: GET {path}?for={newest.hypervisor}")
    return "\n".join(map(line, lines)) + "\n"


def _verified(at: datetime | None) -> str:
    return "not yet" if at is None else f"{at:{_WHEN}}"


def _frozen(point: Point) -> str:
    return "yes" if point.frozen else "no"


def _state(point: Point) -> str:
    why = [] if point.frozen or not point.not_frozen_why else [f"not quiesced: {point.not_frozen_why}"]
    without = [f"excludes {', '.join(point.left_out)}"] if point.left_out else []
    return "; ".join([*(["diverged (sent by the old source)"] if point.late else []), *without, *why])


def remarks(found: Vm) -> Iterator[str]:
    """What a person has to know of it."""
    if found.called not in (None, found.name):
        yield f"named {found.called} on its host" + (f", with the UUID {found.uuid}" if found.uuid else "")
    taken = found.takeover
    if taken is not None:
        yield f"failed over at {taken.at:{_WHEN}} by {taken.by}"
    if found.damaged_points:
        yield f"damaged recovery points: {found.damaged_points}"
    if found.late:
        yield f"diverged recovery points from the old source: {found.late}"
    if found.newest and (encrypted := [disk.name for disk in found.newest.disks if disk.encrypted]):
        yield f"encrypted on the source host but NOT encrypted here: {', '.join(encrypted)}"
    if found.newest is not None and found.newest.left_out:
        yield f"disks that are not replicated: {', '.join(found.newest.left_out)}"
    if found.newest is not None and found.newest.stopped and taken is None:
        yield "stopped on its host, so no further recovery point is due"
    if found.retention is not None and not found.retention.fits:
        yield found.retention.summary
    if found.why:
        yield found.why


def _table(head: Sequence[str], rows: Iterable[Sequence[str | None]]) -> Iterator[str]:
    """Columns below each other, or nothing without a row."""
    cells = [[line(cell or _UNKNOWN) for cell in row] for row in rows]
    if not cells:
        return
    widths = [max(len(row[column]) for row in (head, *cells)) for column in range(len(head))]
    for row in (head, *cells):
        yield "  " + "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip()


def _number(value: int | None) -> str | None:
    return None if value is None else str(value)


def done(durable: int, whole: int) -> str:
    """How much of a file has arrived."""
    return f"{100 * durable // whole}% of {_size(whole)}" if whole else _UNKNOWN


def _direction(way: str, peer: str) -> str:
    return f"{'to' if way == 'out' else 'from'} {peer}"


def _size(count: float) -> str:
    """Bytes in the unit that leaves few digits."""
    for unit in _UNITS:
        if count < 1000 or unit == _UNITS[-1]:
            break
        count /= 1024
    return f"{count:.0f} {unit}" if unit == "B" or count >= 100 else f"{count:.3g} {unit}"


def duration(seconds: float) -> str:
    """A time in the unit that leaves few digits, rounded down: what is 119 minutes old is no 2 hours old."""
    length, unit = max((each for each in _TIMES if 2 * each[0] <= seconds), default=_TIMES[0])
    return f"{int(seconds / length)} {unit}"
