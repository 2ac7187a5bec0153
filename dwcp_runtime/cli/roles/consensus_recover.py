"""`dwcp-runtime consensus recover`: plan the recovery of an etcd cluster that has lost its quorum.

Planning changes nothing. With `--execute`, the command submits a saved plan to this member's agent.
"""

from __future__ import annotations

import argparse
import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.roles import consensus_options
from dwcp_runtime.cli.roles import runtime_exit_codes as exit_codes
from dwcp_runtime.cli.roles.runtime_exit_codes import RefusedError
from dwcp_runtime.cli.shared import console
from dwcp_runtime.cli.shared.program import user_errors

if TYPE_CHECKING:
    from dwcp_runtime.consensus.member.options import MemberOptions


def add_arguments(parser: argparse.ArgumentParser) -> None:
    consensus_options.add_arguments(parser)
    parser.add_argument(
        "--snapshot",
        metavar="FILE",
        action="append",
        default=[],
        help="an additional snapshot file to consider as the recovery source. Repeatable",
    )
    parser.add_argument("--save", metavar="FILE", help="write the recovery plan to this file")
    parser.add_argument("--execute", metavar="PLAN", help="have this member's agent execute the saved plan")


def recover(arguments: argparse.Namespace) -> int:
    from dwcp_runtime.process.synced_file import write_synced

    options = consensus_options.read_options(arguments)
    with user_errors(OSError):
        if arguments.execute is not None:
            return _submit_plan(Path(arguments.execute), options, as_json=arguments.json)
        plan, problems = asyncio.run(_create_plan(options, [Path(each) for each in arguments.snapshot]))
        if arguments.save is not None and plan.get("source") is not None:
            write_synced(Path(arguments.save), json.dumps(plan, indent=1).encode())
    for problem in problems:
        console.err(f"{arguments.speaker}{problem}")
    if plan.get("source") is None:
        if arguments.json:
            console.out(json.dumps(plan, indent=2))
        raise RefusedError(f"cannot create a recovery plan: {plan['why']}")
    console.out(
        json.dumps(plan, indent=2) if arguments.json else "\n".join(_format_plan(plan, arguments.save))
    )
    return exit_codes.DONE


async def _create_plan(
    options: MemberOptions, snapshots: list[Path]
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Return the plan as JSON, and the problems met while planning. Without a plan, `source` is None."""
    from dwcp_runtime.consensus.decisions import recovery_plan
    from dwcp_runtime.consensus.member.local_member import LocalMember
    from dwcp_runtime.consensus.recovery import pending_recovery
    from dwcp_runtime.consensus.recovery.survivors import find_survivors

    if path_checks.exists(options.data / pending_recovery.PLAN_FILE):
        reason = (
            "this member's agent is already executing a recovery; run `consensus status` to see its progress"
        )
        return {"source": None, "why": f"{reason}. {pending_recovery.cancel_hint(options.data)}"}, ()
    local_member = LocalMember(options)
    try:
        survivors, grant = await find_survivors(local_member, snapshots), await local_member.grant.read()
    finally:
        await local_member.close()
    problems = (*survivors.problems, grant.problem) if grant.problem else survivors.problems
    plan = recovery_plan.plan(survivors, grant_epoch=grant.epoch)
    plan_json = {"source": None, "why": plan} if isinstance(plan, str) else recovery_plan.as_json(plan)
    return plan_json, problems


def _format_plan(plan: dict[str, Any], saved: str | None) -> list[str]:
    source = plan["source"]
    index_kind = "log" if source["raft_term"] is not None else "committed"
    index = "" if source["raft_index"] is None else f", {index_kind} up to index {source['raft_index']}"
    return [
        f"source: {source['kind']} of {source['name']}, revision {source['revision']}{index}",
        f"        {source['path']}",
        f"may lose: {plan['may_lose']}",
        f"fenced: {', '.join(plan['fenced']) or 'none'}",
        f"epoch: {plan['epoch']}",
        "steps:",
        *(f"  {number}. {step}" for number, step in enumerate(plan["steps"], 1)),
        f"nothing was changed; to execute the plan, run this command on {source['name']} with --execute "
        f"{saved or 'FILE (see --save)'}",
    ]


def _submit_plan(path: Path, options: MemberOptions, *, as_json: bool) -> int:
    """Check a saved plan, and write it to the data directory for the agent to execute."""
    from dwcp_runtime.consensus.decisions import recovery_plan
    from dwcp_runtime.consensus.decisions.bootstrap import GrantState
    from dwcp_runtime.consensus.member.bootstrap_lock import GrantError
    from dwcp_runtime.consensus.member.data_dir import DataDir
    from dwcp_runtime.consensus.member.options import create_grant_store
    from dwcp_runtime.consensus.recovery import pending_recovery

    name, data, grants = options.me.name, DataDir(options.data), create_grant_store(options)
    try:
        plan = recovery_plan.parse(path.read_bytes())
    except OSError as error:
        raise UserError(f"cannot read {path}: {error.strerror}") from error
    except UserError as error:
        raise UserError(f"{path}: {error}") from error
    if plan.source.kind == "data-dir" and plan.source.name != name:
        raise RefusedError(f"the plan's source is on {plan.source.name}; run this command on that member")
    if plan.source.kind == "snapshot" and not path_checks.is_file(Path(plan.source.path)):
        raise RefusedError(
            f"{plan.source.path} does not exist here; run this command on the member that has the snapshot"
        )
    grant = asyncio.run(grants.read())
    if grant.state is GrantState.ABSENT:
        # A plan proves that a cluster existed, so a member with an empty disk must never bootstrap another
        # one.
        with user_errors(GrantError):
            asyncio.run(grants.record(holder=f"before-epoch-{plan.epoch}", epoch=plan.epoch - 1))
    if grant.epoch >= plan.epoch and not path_checks.exists(data.root / pending_recovery.PLAN_FILE):
        raise RefusedError(
            f"the plan is for epoch {plan.epoch}, but the grant is already at epoch {grant.epoch}: another "
            "recovery has run since the plan was created. If the recovered cluster is also lost, create a "
            "new plan"
        )
    if (missing := pending_recovery.unmet_precondition(data, plan)) is not None:
        raise RefusedError(missing)
    with user_errors(pending_recovery.RecoveryError, into=RefusedError):
        is_new = pending_recovery.submit(data, plan)
    message = f"{name} executes the plan now, or as soon as its agent starts"
    if not is_new:
        message = f"the plan was already submitted; {message}"
    fields = {"ordered": str(data.root / pending_recovery.PLAN_FILE), "epoch": plan.epoch}
    console.out(json.dumps(fields) if as_json else message)
    return exit_codes.DONE
