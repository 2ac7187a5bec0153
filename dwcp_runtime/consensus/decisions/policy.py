"""The order of concerns: of everything that could be done for the group, one action at a time.

Only the leader changes the group. Every other agent looks after nothing but its own member.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from dwcp_runtime.consensus.decisions import leader_placement, maintenance, membership, timing
from dwcp_runtime.consensus.decisions.quorum import Strength
from dwcp_runtime.consensus.decisions.view import Decision, Memory, View


def decide(view: View, memory: Memory) -> Decision:
    """What the agent does now, why it does nothing else, and what it remembers for the next decision.

    The action must have been carried out, or have failed, before the next decision.
    """
    if memory.term != view.term or not view.leading:
        memory = Memory(term=view.term, tried=memory.tried)
    decision = Decision(memory=memory)
    reasons: tuple[str, ...] = ()
    for decision in _leading(view, memory) if view.leading else _following(view, memory):
        reasons = (*reasons, *decision.reasons)
        if decision.action is not None:
            break
    return replace(decision, reasons=reasons)


def _following(view: View, memory: Memory) -> Iterator[Decision]:
    leader = view.member(view.leader)
    if leader is None:
        yield Decision(memory=memory, reasons=("no leader is known",))
        return
    yield Decision(memory=memory, reasons=(f"the leader {leader.label} manages the cluster",))
    yield maintenance.snapshot(view, memory)


def _leading(view: View, memory: Memory) -> Iterator[Decision]:
    strength = Strength.of(view.voters)
    if not strength.holds:
        reason = f"no quorum: {strength.healthy} of {strength.voters} voters are reachable"
        yield Decision(memory=memory, reasons=(reason,))
        return
    yield maintenance.damage(view, memory)
    yield (history := maintenance.forget_history(view, memory))
    yield maintenance.make_space(view, history.memory)
    yield (step := membership.next_step(view, history.memory))
    yield timing.next_restart(view, step.memory, under_way=step.under_way)
    yield (last := timing.next_timings(view, step.memory))
    if not step.under_way and view.restarting is None:
        yield (last := leader_placement.place(view, last.memory))
    yield maintenance.snapshot(view, last.memory)
    yield maintenance.defragment(view, last.memory, under_way=step.under_way)
