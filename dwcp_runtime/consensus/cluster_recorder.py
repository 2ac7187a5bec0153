"""Persist the cluster's identity, and detect that the cluster was recovered without this member.

The mark and the epoch are written to the local disk, to the cluster's keys and to the bootstrap grant. If the
grant or the peers show a newer epoch, the local etcd must stop voting.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from typing import Final

from dwcp_runtime.consensus.decisions.bootstrap import DiskState, GrantState
from dwcp_runtime.consensus.decisions.view import Timings
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import KeyValue, compare_revision, put_op
from dwcp_runtime.consensus.member.bootstrap_lock import GrantError
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.observe import Observation
from dwcp_runtime.process import logs

FENCE_CHECK_INTERVAL_SECONDS: Final = 10.0
"""The interval between checks for a newer epoch."""

_log = logs.logger("consensus")


class ClusterRecorder:
    """Records which cluster the local member belongs to."""

    def __init__(self, member: LocalMember, *, clock: Callable[[], float] = time.monotonic) -> None:
        self._member = member
        self._data = member.data
        self._clock = clock
        self._checked_at = float("-inf")
        self.bootstrap_pending = False
        """Whether the grant still has to be updated to show that the cluster is bootstrapped."""

    async def write(self, observation: Observation, running: Timings) -> None:
        """Persist whatever an observation shows to have changed. Do nothing while there is no leader.

        Raises:
            EtcdError: A request to etcd failed.
            DataDirError: The disk state cannot be read or written.
        """
        status, view = observation.status, observation.view
        if not status.leader:
            return
        listed = {}
        if view is not None:
            listed["voters"] = tuple(member.name for member in view.voters)
            listed["learners"] = tuple(member.name for member in view.learners if member.name)
        before = self._data.state()
        state = self._data.update(
            member_id=status.member_id,
            cluster_id=status.cluster_id,
            epoch=before.epoch or 1,
            mark=observation.shared.mark or before.mark,
            timings=running,
            **listed,
        )
        if status.leader == status.member_id:
            if observation.shared.epoch != state.epoch:
                # The cluster was recovered from data that still contains the old epoch.
                await self._member.etcd.put(cluster_keys.EPOCH, str(state.epoch).encode())
            if observation.shared.mark is None:
                state = await self._write_mark(state, status.cluster_id)
        if self.bootstrap_pending and not status.learner:
            await self._record_bootstrap(state)

    async def _write_mark(self, state: DiskState, cluster_id: int) -> DiskState:
        """Write the disk's mark to a new or recovered cluster, or assign a mark if the disk has none.

        The write is a compare-and-swap, so a concurrently elected leader cannot store a different mark.
        """
        etcd = self._member.etcd
        entry = next(iter((await etcd.range(cluster_keys.MARK)).kvs), KeyValue())
        mark = cluster_keys.parse_mark(entry.value, cluster_id)
        if mark is None:
            mark = state.mark or state.instance or self._member.name
            compare = [compare_revision(cluster_keys.MARK, entry.mod_revision)]
            put_mark = put_op(cluster_keys.MARK, cluster_keys.mark_value(mark, cluster_id))
            if not (await etcd.txn(compare, [put_mark])).succeeded:
                # Another agent wrote the mark first. The next observation will include it.
                return state
        return self._data.update(mark=mark)

    async def _record_bootstrap(self, state: DiskState) -> None:
        epoch = state.epoch or 1
        put_epoch = put_op(cluster_keys.EPOCH, str(epoch).encode())
        await self._member.etcd.txn([compare_revision(cluster_keys.EPOCH, 0)], [put_epoch])
        grant = await self._member.grant.read()
        self.bootstrap_pending = False
        try:
            await self._member.grant.record(
                holder=grant.holder or state.instance or self._member.name,
                epoch=max(epoch, grant.epoch),
                mark=state.mark,
            )
        except GrantError as error:
            # The cluster works without the grant, and `is_outdated` will notice that it is missing.
            logs.event(_log, "bootstrap-not-recorded", level=logging.WARNING, error=str(error))
            return
        logs.event(_log, "bootstrap-recorded", epoch=epoch)

    async def is_outdated(self, *, has_leader: bool) -> bool:
        """Return whether the cluster was recovered without this member, whose etcd must then stop voting.

        The member's epoch is compared with the grant's. If the member has no leader or there is no grant, it
        is also compared with the peers'. Within `FENCE_CHECK_INTERVAL_SECONDS` of the last check, this
        returns False without checking.
        """
        now = self._clock()
        if now - self._checked_at < FENCE_CHECK_INTERVAL_SECONDS:
            return False
        self._checked_at = now
        disk, grant = await self._member.read_disk_and_grant()
        epoch, grant_exists = disk.epoch or 1, grant.state is GrantState.GIVEN
        newest = grant.epoch if grant_exists else 0
        finder = self._member.finder
        # Query other clusters again, so that the status stops reporting them once they are gone.
        if not has_leader or not grant_exists or finder.foreign_addresses:
            discovered = (await finder.find(disk, grant)).own
            newest = max(newest, discovered.epoch if discovered is not None else 0)
        if newest > epoch:
            logs.event(_log, "outdated", level=logging.WARNING, epoch=epoch, newest=newest)
            return True
        unmarked = grant.mark is None and disk.mark is not None
        behind = grant_exists and (grant.epoch < epoch or not grant.founded or unmarked)
        if has_leader and (behind or grant.state is GrantState.ABSENT):
            self.bootstrap_pending = True
        return False
