"""Evaluate all decisions in priority order and choose at most one action.

Only the leader's agent changes the cluster. Every other agent maintains only its own member.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from dwcp_runtime.consensus.decisions import leader_placement, maintenance, membership, timing
from dwcp_runtime.consensus.decisions.quorum import QuorumHealth
from dwcp_runtime.consensus.decisions.view import Decision, Memory, View


def decide(view: View, memory: Memory) -> Decision:
    """Return the next action, the reasons for waiting, and the memory for the next decision.

    The action must have completed or failed before this function is called again.
    """
    if memory.term != view.term or not view.leading:
        memory = Memory(term=view.term, tried=memory.tried)
    decision = Decision(memory=memory)
    reasons: tuple[str, ...] = ()
    for decision in _leader_decisions(view, memory) if view.leading else _follower_decisions(view, memory):
        reasons = (*reasons, *decision.reasons)
        if decision.action is not None:
            break
    return replace(decision, reasons=reasons)


def _follower_decisions(view: View, memory: Memory) -> Iterator[Decision]:
    leader = view.member(view.leader)
    if leader is None:
        reason = "no leader is known, so this member rejects reads and writes"
        yield Decision(memory=memory, reasons=(reason,))
        return
    yield Decision(memory=memory, reasons=(f"the leader {leader.label} manages the cluster",))
    yield maintenance.snapshot(view, memory)


def _leader_decisions(view: View, memory: Memory) -> Iterator[Decision]:
    health = QuorumHealth.from_voters(view.voters)
    if not health.has_quorum:
        reason = f"no quorum: {health.healthy} of {health.voters} voters are reachable"
        yield Decision(memory=memory, reasons=(reason,))
        return
    yield maintenance.report_corruption(view, memory)
    yield (compaction := maintenance.compact_history(view, memory))
    yield maintenance.resolve_no_space(view, compaction.memory)
    yield (step := membership.next_step(view, compaction.memory))
    yield (last := timing.next_restart(view, step.memory, in_progress=step.in_progress))
    yield (last := timing.next_timings(view, last.memory))
    if not step.in_progress and view.restarting is None:
        yield (last := leader_placement.place_leader(view, last.memory))
    yield maintenance.snapshot(view, last.memory)
    yield maintenance.defragment(view, last.memory, in_progress=step.in_progress)
