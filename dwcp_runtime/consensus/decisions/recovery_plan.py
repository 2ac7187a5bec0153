"""What to make a new group of when the quorum is lost for good, and what that may cost.

A plan is only ever made here. It is carried out when a person has read it, on the one host that holds its
source, with every other old member fenced: the new group has another cluster id, and a higher epoch in the
grant makes each old member set its data aside before its etcd starts.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from typing import Any, Final, Literal

import msgspec

from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.dwcp import quorum

SurvivorKind = Literal["data-dir", "snapshot"]


@dataclass(frozen=True, kw_only=True)
class Survivor:
    """Something that still holds the group's data: a member's data directory, or a snapshot file."""

    kind: SurvivorKind
    name: str
    """The member that it belongs to, or that it was taken of."""
    path: str
    intact: bool
    """Whether its hash, or its log, was read without an error."""
    epoch: int
    whole: bool = True
    """Whether it has everything that it knows to be committed: else its log is damaged before its end, and
    its etcd doesn't start."""
    voter: bool = True
    revision: int
    """Of the store; at least that much was committed."""
    raft_term: int | None = None
    """Of the last entry that its log holds. None for a snapshot, and for a member that runs and didn't say
    where its log ends: `raft_index` is then what it knows to be committed, and its log may hold more."""
    raft_index: int | None = None
    age: float | None = None
    """Seconds since a snapshot was taken. None for one that people have named, and for a data directory."""


@dataclass(frozen=True, kw_only=True)
class RecoveryPlan:
    source: Survivor
    epoch: int
    """Of the new group, one above every old one."""
    may_lose: str
    fenced: tuple[str, ...]
    """Old members, learners among them, that set their data aside and join the new group as learners."""
    steps: tuple[str, ...]
    mark: str | None = None
    """Of the group that it is for: see `kinship`. None: the member that made it is of none that has one."""


@dataclass(frozen=True, kw_only=True)
class SurvivingState:
    """What is left of a group. Members are given by name."""

    voters: tuple[str, ...] = ()
    learners: tuple[str, ...] = ()
    leader: str | None = None
    """The leader that any voter still names."""
    survivors: tuple[Survivor, ...] = ()
    problems: tuple[str, ...] = ()
    """What could not be read, or is of another group, a sentence each."""
    mark: str | None = None
    """The group's; None: nothing says it."""


def plan(surviving: SurvivingState, *, grant_epoch: int = 1) -> RecoveryPlan | str:
    """Chooses the source that lost least. A text says why there is no plan, and what to do instead.

    `granted`: the epoch that the grant is of. The new one must be above it, too.
    """
    voters, leader = surviving.voters, surviving.leader
    if leader is not None:
        return (
            f"a voter reports {leader} as the leader, so the cluster has a quorum and there is nothing to "
            f"recover. Voters keep reporting a lost leader for up to two election timeouts; if {leader} is "
            "not responding, try again in a few seconds"
        )
    intact = [s for s in surviving.survivors if s.intact]
    if not intact:
        return "no readable data directory or snapshot was found; restore a backup first"
    epoch = max(s.epoch for s in intact)
    current = [s for s in intact if s.epoch == epoch]
    voters_with_data = sorted(
        {s.name for s in current if s.kind == "data-dir" and s.name in voters and s.voter and s.whole}
    )
    needed = quorum(len(voters))
    if voters and len(voters_with_data) >= needed:
        return (
            f"{len(voters_with_data)} of {len(voters)} voters still have their data ({', '.join(voters_with_data)}), and a quorum "
            f"needs {needed}. Start those members and make sure that they can reach each other; no data "
            "will be lost"
        )
    source = _choose_source(intact, epoch)
    new_epoch = max(epoch, grant_epoch) + 1
    log_end_unknown = sorted(
        {
            s.name
            for s in current
            if s.name in voters_with_data and s.kind == "data-dir" and s.raft_term is None
        }
    )
    may_lose = _may_lose(source, voters_with_data, len(voters), log_end_unknown)
    if (latest_epoch := max(epoch, grant_epoch)) > source.epoch:
        may_lose = (
            f"all writes acknowledged in epoch {latest_epoch}, because no data from that epoch was found"
        )
    may_lose += _newer_snapshot_warning(source, current) + _unreachable_voters_warning(source, voters, intact)
    return RecoveryPlan(
        source=source,
        epoch=new_epoch,
        may_lose=may_lose,
        fenced=tuple(name for name in (*voters, *surviving.learners) if name != source.name),
        steps=_steps(source, new_epoch),
        mark=surviving.mark,
    )


def _choose_source(candidates: list[Survivor], epoch: int) -> Survivor:
    """The voter's disk with the newest log, if one of `epoch` is whole. Else what is of the newest revision.

    Logs compare as in Raft's elections, the last entry's term before its index (section 5.4.1). Revisions
    don't tell whether a snapshot is ahead of a log: after a power cut a database is behind its log.

    All else was part of no quorum, or is of another moment. It compares by revision, whatever its epoch: a
    new group's revisions are above those of the old one, and who has just joined may hold nothing yet.
    """
    voters = [s for s in candidates if s.kind == "data-dir" and s.voter and s.epoch == epoch]
    # Whose last entry isn't known is taken to be of the newest term: what it has committed counts at least.
    newest = max((s.raft_term or 0 for s in voters), default=0)
    newest_log = max(
        voters,
        key=lambda s: (
            newest if s.raft_term is None else s.raft_term,
            s.raft_index or 0,
            s.raft_term is not None,
            s.revision,
        ),
        default=None,
    )
    if newest_log is not None and any(s.whole for s in voters):
        return newest_log
    others = [s for s in candidates if s not in voters]
    return max(
        others if newest_log is None else [newest_log, *others],
        key=lambda s: (s.revision, s.kind == "data-dir", s.voter, s.raft_index or 0),
    )


def _newest_snapshot(candidates: list[Survivor]) -> Survivor | None:
    return max((s for s in candidates if s.kind == "snapshot"), key=lambda s: s.revision, default=None)


def _may_lose(source: Survivor, voters_with_data: list[str], voters: int, log_end_unknown: list[str]) -> str:
    if source.kind == "snapshot":
        age_text = "" if source.age is None else f", which is {source.age:.0f} s old"
        return f"every write after revision {source.revision}{age_text}"
    covered = source.name in voters_with_data and len(voters_with_data) > voters - quorum(voters)
    if covered and (not log_end_unknown or len(voters_with_data) == 1):
        return "no acknowledged writes, because every quorum of the old cluster includes a surviving member"
    missing = voters - len(voters_with_data)
    lost = (
        "writes that were acknowledged just before the quorum was lost"
        if covered
        else f"writes after revision {source.revision} that were acknowledged by a quorum among the "
        f"{missing} voters whose data is missing"
    )
    if not log_end_unknown or len(voters_with_data) < 2:
        return lost
    return (
        f"{lost}. For {', '.join(log_end_unknown)}, only the commit index was compared, and the log may hold later "
        "entries. An agent reports the end of its log a few seconds after the leader is lost, so create "
        "the plan again"
    )


def _unreachable_voters_warning(source: Survivor, voters: tuple[str, ...], candidates: list[Survivor]) -> str:
    """Of the voters whose disk may be whole, which a snapshot must not take the place of."""
    unreachable = sorted({*voters} - {s.name for s in candidates if s.kind == "data-dir"} - {""})
    if source.kind == "data-dir" or not unreachable:
        return ""
    return (
        f". There was no response from {', '.join(unreachable)}. If any of those disks survived, start its "
        "agent first, because a disk has newer data than a snapshot"
    )


def _newer_snapshot_warning(source: Survivor, candidates: list[Survivor]) -> str:
    """Of the snapshots that people have named, the one that may have more than the disk that was chosen."""
    named = [s for s in candidates if s.kind == "snapshot" and s.age is None]
    newest = _newest_snapshot(named)
    if source.kind == "snapshot" or newest is None or newest.revision <= source.revision:
        return ""
    return (
        f". The snapshot {newest.path} is at revision {newest.revision}. It has newer data if this member "
        "was offline long before the others were lost; in that case, restore it as described in "
        "docs/runbooks/restore-consensus.md"
    )


def _steps(source: Survivor, epoch: int) -> tuple[str, ...]:
    """Each begins with who does it."""
    source_phrase = "the snapshot" if source.kind == "snapshot" else "everything in"
    return (
        f"You run this plan with `--execute` where {source.name} runs. Leave all members running",
        f"The agent of {source.name} stops its etcd and raises the bootstrap grant to epoch {epoch}. From "
        "then on, members with data from an older epoch cannot vote",
        f"The agent of {source.name} creates a single-member cluster from {source_phrase} {source.path}. Writes are "
        "accepted again",
        "The other agents set their old data aside and join as learners",
        "You replace any lost disks. If you start members manually and they do not share the bootstrap "
        f"grant, move their data away first; otherwise they can vote again while {source.name} is "
        "unreachable",
    )


def as_json(plan: RecoveryPlan) -> dict[str, Any]:
    return asdict(plan)


def parse(document: bytes) -> RecoveryPlan:
    """A plan that `as_json` gave. Raises UserError."""
    try:
        return msgspec.json.decode(document, type=RecoveryPlan)
    except (ValueError, RecursionError) as error:
        raise UserError(
            f"not a valid recovery plan ({error}); create one with `consensus recover`"
        ) from error


FALLBACK_REVISION_BUMP: Final = 1_000_000_000
"""By how much revisions are raised where the clock is behind the store, as after it was set back. A thousand
writes a second take eleven days for so many."""

MIN_PLAUSIBLE_TIME: Final = datetime(2026, 1, 1, tzinfo=UTC)
"""A clock that is earlier was never set."""

MAX_PLAUSIBLE_TIME: Final = datetime(2200, 1, 1, tzinfo=UTC)
"""A clock that is later is wrong, and would use up the revisions that are left."""


def revision_bump(revision: int, now: float) -> int:
    """By how much to raise a store that is at `revision`, of which a new group is made. `now`: seconds since
    1970. Raises UserError.

    Clients use revisions as fencing tokens and as the places at which their watches go on. So a group that is
    made anew begins above every revision that any group before it gave out, whichever backup it is made of
    and whichever backups were restored before. No disk may be left that knows those groups; but the time has
    gone on. So revisions go on at the microseconds since 1970: no group writes a million revisions a second,
    so none has come as far as the clock. Until the year 2255 they stay below 2^53, above which readers of
    JSON that have floating-point numbers alone lose digits.
    """
    if not MIN_PLAUSIBLE_TIME.timestamp() <= now < MAX_PLAUSIBLE_TIME.timestamp():
        raise UserError(
            f"this host's clock is implausible ({now:.0f} s after 1970). Correct it first, because the new "
            "cluster derives its revisions, which serve as fencing tokens, from the current time"
        )
    ahead = int(now * 1e6) - revision
    # Only where it must: a store that is raised above the clock is above what the next restore begins with.
    return ahead if ahead > 0 else FALLBACK_REVISION_BUMP
