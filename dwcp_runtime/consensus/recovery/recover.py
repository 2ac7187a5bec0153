"""Execute a recovery plan on the member that holds the plan's source data, while its etcd is stopped.

The agent can be interrupted at any step. The plan stays in the data directory until the last step is done,
and completed steps are repeated or skipped. The recovered cluster has a new ID, and never reuses a revision
of the old one.
"""

from __future__ import annotations

import asyncio
import logging
import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions import recovery_plan
from dwcp_runtime.consensus.decisions.bootstrap import DiskState, GrantState
from dwcp_runtime.consensus.decisions.recovery_plan import RecoveryPlan
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.errors import CorruptFileError, EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys, write_ahead_log
from dwcp_runtime.consensus.etcd.tools import EtcdutlError, database_revision, run_etcdutl
from dwcp_runtime.consensus.member.bootstrap_lock import GrantError, NoGrant
from dwcp_runtime.consensus.member.data_dir import DataDir, DataDirError
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.member.startup import cluster_token
from dwcp_runtime.consensus.recovery import pending_recovery, standalone_etcd
from dwcp_runtime.consensus.recovery.pending_recovery import (
    RECOVERED_SNAPSHOT_FILE,
    PendingRecovery,
    RecoveryError,
)
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import sync_directory, write_synced

QUORUM_RESTORED: Final = (
    "the cluster has a quorum again, so the plan would discard writes that were acknowledged after it was "
    "created"
)

_log = logs.logger("consensus")


class Recovery:
    """Executes the recovery that an administrator has requested.

    The plan is rejected if the cluster has a quorum, or if another recovery has already raised the bootstrap
    grant to the plan's epoch. A recovery that has written its name to the grant is always completed.
    """

    def __init__(self, member: LocalMember) -> None:
        self._member = member
        self._data = member.data

    async def is_due(self) -> bool:
        """Return whether etcd must be stopped for a recovery. Reject the plan if a quorum read succeeds."""
        try:
            if pending_recovery.read(self._data) is None:
                return False
        except RecoveryError:
            return False
        try:
            await self._member.etcd.range(cluster_keys.EPOCH)
        except EtcdError:
            return True
        try:
            self._reject(QUORUM_RESTORED)
        except OSError as error:
            path = str(self._data.root / pending_recovery.PLAN_FILE)
            logs.event(_log, "recovery-plan-not-removed", level=logging.ERROR, path=path, error=str(error))
        return False

    async def execute(self) -> None:
        """Execute the pending recovery, if there is one. etcd must be stopped.

        Raises:
            RecoveryError: The recovery failed, and etcd must not be started. The message gives a remedy.
        """
        pending = pending_recovery.read(self._data)
        try:
            if pending is None:
                # A cancelled recovery may have left copies behind.
                pending_recovery.delete_copies(self._data)
            elif (reason := await self._rejection_reason(pending)) is not None:
                self._reject(reason)
            else:
                plan = pending.plan
                logs.event(
                    _log, "recovering", level=logging.WARNING, epoch=plan.epoch, source=plan.source.path
                )
                await self.rebuild_cluster(plan, holder=pending_recovery.assign_name(self._data, pending))
                logs.event(_log, "recovered", level=logging.WARNING, epoch=plan.epoch)
        except (RecoveryError, DataDirError, OSError) as error:
            raise RecoveryError(f"{error}. {pending_recovery.cancel_hint(self._data.root)}") from error

    async def _rejection_reason(self, pending: PendingRecovery) -> str | None:
        plan = pending.plan
        disk, grant = await self._member.read_disk_and_grant()
        if grant.state is GrantState.UNKNOWN:
            raise RecoveryError(f"{grant.problem}; nothing was changed")
        if (mismatch := pending_recovery.cluster_mismatch(plan, grant.mark or disk.mark)) is not None:
            return mismatch
        if grant.epoch == plan.epoch and grant.holder is not None and grant.holder == pending.name:
            return None
        if grant.epoch >= plan.epoch:
            return (
                f"the plan is for epoch {plan.epoch}, but another recovery has raised the bootstrap grant "
                f"to epoch {grant.epoch}. Members with older data set it aside and join the recovered "
                "cluster. If that cluster is also lost, create a new plan with `consensus recover`"
            )
        clusters = await self._member.finder.find(disk, grant)
        return QUORUM_RESTORED if clusters.own is not None or clusters.unclear is not None else None

    def _reject(self, reason: str) -> None:
        pending_recovery.reject(self._data)
        logs.event(
            _log,
            "recovery-refused",
            level=logging.ERROR,
            why=reason,
            kept=pending_recovery.REJECTED_PLAN_FILE,
        )

    async def rebuild_cluster(self, plan: RecoveryPlan, *, holder: str) -> None:
        """Make the local disk the first member of the recovered cluster.

        `holder` is the recovery's name, which is written to the bootstrap grant. Failures raise
        RecoveryError, DataDirError or OSError.
        """
        data, grant, name = self._data, self._member.grant, self._member.name
        if isinstance(grant, NoGrant):
            raise RecoveryError(
                "recovery needs a bootstrap grant to keep the old members from voting again; start this "
                "agent with --founding-grant FILE"
            )
        state, current_grant = data.state(), await grant.read()
        if state.epoch == plan.epoch and data.has_log():
            self._finish()
            return
        if (state.epoch or 0) >= plan.epoch:
            raise RecoveryError(
                f"the plan is for epoch {plan.epoch}, but this disk is already at epoch {state.epoch}"
            )
        restored = data.root / "etcd.restored"
        shutil.rmtree(restored, ignore_errors=True)
        source = Path(plan.source.path)
        if plan.source.kind == "data-dir":
            if plan.source.name != name:
                raise RecoveryError(f"the plan's source is on {plan.source.name}; run the plan there")
            source = await self._snapshot_data_dir(data.resolve_source(source))
        if not path_checks.is_file(source):
            raise RecoveryError(f"{source} does not exist; run the plan on the host that has this file")
        instance = state.instance or data.assign_disk_id()
        # Keep the cluster's mark, so that its old members rejoin. If no mark is known, as for a snapshot on
        # an empty disk, use a new one, because the snapshot's original cluster may still be running.
        mark = current_grant.mark or plan.mark or state.mark or instance
        await self._restore(source, restored, cluster_token(plan.epoch, mark))
        owner = files.log_owner(restored)
        state_after = DiskState(
            instance=instance,
            epoch=plan.epoch,
            mark=mark,
            cluster_id=owner.cluster_id if owner is not None else None,
            member_id=owner.member_id if owner is not None else None,
            timings=state.timings,
        )
        with _abort_on("", GrantError):
            # From this point on, data from an older epoch can never vote again.
            await grant.record(holder=holder, epoch=plan.epoch, mark=mark)
        data.set_aside()
        restored.rename(data.etcd)
        sync_directory(data.root)
        data.write(state_after)
        self._finish()

    def _finish(self) -> None:
        pending_recovery.delete_copies(self._data)
        (self._data.root / pending_recovery.PLAN_FILE).unlink(missing_ok=True)
        sync_directory(self._data.root)

    async def _snapshot_data_dir(self, etcd_dir: Path) -> Path:
        """Return the path of a snapshot of everything in the log in `etcd_dir`.

        The log can be ahead of the database, so etcd has to replay it. A standalone etcd does that on a copy,
        and the original data is not modified.
        """
        copy, path = DataDir(self._data.root / "etcd.copy"), self._data.root / RECOVERED_SNAPSHOT_FILE
        shutil.rmtree(copy.root, ignore_errors=True)
        if not pending_recovery.has_data(etcd_dir):
            if path_checks.is_file(path):
                # An earlier attempt took the snapshot and then moved the old data aside.
                return path
            raise RecoveryError(f"{etcd_dir} contains no data")
        end, database = await asyncio.to_thread(
            lambda: (files.log_end(etcd_dir), files.inspect_database(etcd_dir))
        )
        if database is not None and end.index < database.index:
            # etcd does not start if its log ends before its database, but such a log has nothing to add.
            await asyncio.to_thread(_copy_atomically, files.database_path(etcd_dir), path)
            return path
        try:
            await asyncio.to_thread(shutil.copytree, etcd_dir, copy.etcd)
            if path_checks.is_file(self._data.trusted):
                shutil.copyfile(self._data.trusted, copy.trusted)
        except OSError as error:
            # The incomplete copy may be what filled the disk.
            shutil.rmtree(copy.root, ignore_errors=True)
            raise RecoveryError(
                f"{etcd_dir} cannot be copied: {_describe_error(error)}; nothing was changed"
            ) from error
        with _abort_on(f"the log in {etcd_dir} is not usable: ", OSError, CorruptFileError):
            await asyncio.to_thread(_mark_committed, copy.etcd)
        member, options = self._member, self._member.options
        with (
            _abort_on("cannot take a snapshot of the old data: ", EtcdError, OSError),
            _abort_on("cannot start a standalone etcd from the old data: ", RecoveryError),
        ):
            async with standalone_etcd.running(
                copy,
                name=member.name,
                tools=member.tools,
                tls=options.tls,
                contexts=member.client_context,
                synced=options.synced,
            ) as etcd:
                with path.open("wb") as file:
                    async for chunk in etcd.snapshot():
                        file.write(chunk)
                    file.flush()
                    os.fsync(file.fileno())
        return path

    async def _restore(self, source: Path, target: Path, token: str) -> None:
        name, etcdutl = self._member.name, self._member.tools.etcdutl
        peer_url = self._member.options.me.peer_url(tls=self._member.trust is not None)
        # A database copied from etcd's data directory has no trailing checksum; see `hasChecksum` in
        # etcdutl's snapshot/v3_snapshot.go.
        no_checksum = source.name == RECOVERED_SNAPSHOT_FILE and source.stat().st_size % 512 == 0
        try:
            with _abort_on("", UserError), _abort_on(f"etcdutl cannot restore {source}: ", EtcdutlError):
                # Skip the revisions that were used by lost writes, or after other backups were restored.
                bump = recovery_plan.revision_bump(await database_revision(etcdutl, source), time.time())
                await run_etcdutl(
                    etcdutl,
                    *("snapshot", "restore", str(source), f"--data-dir={target}", f"--name={name}"),
                    *(f"--initial-cluster={name}={peer_url}", f"--initial-cluster-token={token}"),
                    f"--initial-advertise-peer-urls={peer_url}",
                    *(f"--bump-revision={bump}", "--mark-compacted"),
                    *(("--skip-hash-check",) if no_checksum else ()),
                )
        except RecoveryError:
            shutil.rmtree(target, ignore_errors=True)
            raise


@contextmanager
def _abort_on(prefix: str, *errors: type[Exception]) -> Iterator[None]:
    """Convert `errors` into a RecoveryError that says that nothing was changed."""
    try:
        yield
    except errors as error:
        raise RecoveryError(f"{prefix}{error}; nothing was changed") from error


def _copy_atomically(source: Path, target: Path) -> None:
    """Copy a file atomically and durably."""
    temporary = target.with_name(f".{target.name}.new")
    shutil.copyfile(source, temporary)
    with temporary.open("rb") as file:
        os.fsync(file.fileno())
    temporary.replace(target)
    sync_directory(target.parent)


def _mark_committed(etcd_dir: Path) -> None:
    """Mark all entries of the log in `etcd_dir` as committed."""
    segments = files.last_segments(etcd_dir)
    tail = write_ahead_log.mark_all_committed([segment.read_bytes() for segment in segments])
    write_synced(segments[-1], tail)


def _describe_error(error: OSError) -> str:
    """Return the cause of an error. `copytree` raises one error that lists every file that failed."""
    failed = error.args[0] if isinstance(error, shutil.Error) and error.args else None
    if isinstance(failed, list) and failed:
        return str(failed[0][-1])
    return error.strerror or str(error)
