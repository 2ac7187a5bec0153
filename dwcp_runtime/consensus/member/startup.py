"""Starts the own member's etcd: asks disk, grant and group, and does what `bootstrap` decides."""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final, Literal, assert_never

from charts_py.contract import names
from charts_py.contract.processes import consensus_memory
from dwcp_runtime.consensus.decisions import bootstrap, cluster_identity, timing
from dwcp_runtime.consensus.decisions.bootstrap import Group
from dwcp_runtime.consensus.decisions.peer_map import MOST_MEMBERS
from dwcp_runtime.consensus.decisions.view import Joiner, Timings
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogOwner
from dwcp_runtime.consensus.etcd.process import EtcdProcess, start_etcd
from dwcp_runtime.consensus.etcd.tools import EtcdTools
from dwcp_runtime.consensus.member.bootstrap_lock import GrantError
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.local_member import OwnMember
from dwcp_runtime.consensus.member.options import MemberOptions
from dwcp_runtime.process import logs, memory
from dwcp_runtime.process.tls_context import AUTHORITIES, CERTIFICATE, KEY

COMPACTION: Final = "1h"
"""How long old revisions are kept. A watch can be resumed from a revision that is no older."""

_log = logs.logger("consensus")


@dataclass(frozen=True, kw_only=True)
class Ready:
    """etcd can be started now."""

    state: Literal["new", "existing"]
    """Of the group, at the member's first start."""
    cluster: Mapping[str, str]
    """Peer URLs of all members by name, its own included. etcd reads it at the member's first start only."""
    epoch: int
    token: str = names.CONSENSUS
    """See `cluster_token`."""
    timings: Timings
    record: bool = False
    """Whether the grant is to say that the group is founded, once it has a leader."""
    joined: bool = False
    """Whether this is the first start as a member that was admitted."""


@dataclass(frozen=True, kw_only=True)
class NotYet:
    """etcd can't be started yet; take another step."""

    why: str = ""
    again: bool = False
    """Whether the next step follows at once, since this one has done something."""
    joining: bool = False
    retired: bool = False


class Startup:
    """The steps until the own member's etcd runs."""

    def __init__(self, own: OwnMember) -> None:
        self._own = own
        self._data = own.data
        self._peer_url = own.options.me.peer_url(tls=own.trust is not None)

    async def step(self) -> Ready | NotYet:
        """Decide and do one step. Raises DataDirError."""
        disk, grant = await self._own.known()
        found = await self._own.finder.find(disk, grant)
        start = bootstrap.decide_start(self._own.name, disk, grant, found)
        match start:
            case bootstrap.NameDisk():
                logs.event(_log, "disk-id-assigned", instance=self._data.name_disk())
            case bootstrap.TakeGrant(instance=instance):
                try:
                    await self._own.grant.take(instance)
                except GrantError as error:
                    return NotYet(why=str(error))
                logs.event(_log, "grant-requested", instance=instance)
            case bootstrap.SetAside(why=why):
                kept = self._data.set_aside()
                logs.event(
                    _log, "data-set-aside", level=logging.WARNING, why=why, kept=str(kept) if kept else None
                )
            case bootstrap.StartNewGroup(epoch=epoch, mark=mark):
                logs.event(_log, "bootstrapping", epoch=epoch, group=mark)
                ids = founding_ids(self._peer_url, cluster_token(epoch, mark))
                self._data.update(epoch=epoch, mark=mark, cluster_id=ids.cluster_id, member_id=ids.member_id)
                return self._ready("new", record=True)
            case bootstrap.Restart(record_grant=record):
                return self._ready("existing", record=record)
            case bootstrap.AskToJoin(instance=instance):
                assert found.own is not None
                return await self._ask(found.own, instance)
            case bootstrap.StartAdmitted(member_id=member_id):
                assert found.own is not None
                return await self._start_admitted(found.own, member_id)
            case bootstrap.Wait(why=why, retired=retired):
                return NotYet(why=why, retired=retired)
            case _:
                assert_never(start)
        return NotYet(again=True)

    async def _ask(self, group: Group, instance: str) -> NotYet:
        joiner = Joiner(name=self._own.name, peer_url=self._peer_url, instance=instance, mark=group.mark)
        try:
            await self._own.finder.ask_to_join(group, joiner)
        except EtcdError as error:
            return NotYet(why=f"cannot request to join: {error}", joining=True)
        return NotYet(why="requested to join; waiting to be admitted as a learner", joining=True)

    async def _start_admitted(self, group: Group, member_id: int) -> Ready:
        await self._own.finder.withdraw(group, self._own.name)
        others = {
            member.name or f"unstarted-{member.id:x}": member.peer_url
            for member in group.members
            if member.id != member_id
        }
        self._data.update(
            started=True,
            epoch=group.epoch,
            mark=group.mark,
            cluster_id=group.cluster_id,
            member_id=member_id,
            timings=group.wanted_timings or timing.DEFAULT_TIMINGS,
        )
        logs.event(_log, "admitted", member=f"{member_id:x}", members=len(group.members), epoch=group.epoch)
        return self._ready("existing", others, joined=True)

    def _ready(
        self,
        state: Literal["new", "existing"],
        others: Mapping[str, str] = MappingProxyType({}),
        *,
        record: bool = False,
        joined: bool = False,
    ) -> Ready:
        disk = self._data.update(member_name=self._own.name)
        epoch = disk.epoch or 1
        return Ready(
            state=state,
            cluster={**others, self._own.name: self._peer_url},
            token=cluster_token(epoch, disk.mark),
            epoch=epoch,
            timings=disk.timings or timing.DEFAULT_TIMINGS,
            record=record,
            joined=joined,
        )

    async def start(self, ready: Ready) -> EtcdProcess:
        """Raises OSError if etcd can't be started."""
        own = self._own
        members = own.trust.started() if own.trust is not None else frozenset()
        self._data.count_run()
        words = command(own.options, ready, data=own.data, tools=own.tools, members=members)
        process = await start_etcd(words, folder=own.data.root, pid_file=own.data.pid_file)
        logs.event(
            _log,
            "etcd-started",
            pid=process.pid,
            state=ready.state,
            epoch=ready.epoch,
            **ready.timings._asdict(),
        )
        return process

    def ended(self, ready: Ready) -> None:
        """Call it when an etcd has ended, or could not be started. If one that was to join has written no
        log, the disk counts as one on which none was started. Raises DataDirError."""
        self._data.count_run()
        if ready.joined and not self._data.has_log():
            self._data.update(started=False)


def command(
    options: MemberOptions,
    ready: Ready,
    *,
    data: DataDir,
    tools: EtcdTools,
    members: Collection[str],
    force_new: bool = False,
) -> list[str]:
    """That of an etcd, to be run in the member's folder. `members`: with TLS, the names of which a
    certificate must have one. `force_new`: it makes its data a new group, of which it is the only member."""
    me, tls, limit = options.me, options.tls is not None, memory.limit()
    scheme, old = "https" if tls else "http", tools.version < (3, 6, 0)
    words = {
        "name": me.name,
        "data-dir": data.etcd.absolute(),
        "listen-peer-urls": f"{scheme}://{options.listen}:{me.peer_port}",
        "listen-client-urls": f"{scheme}://{options.listen}:{me.client_port}",
        "initial-advertise-peer-urls": me.peer_url(tls=tls),
        "advertise-client-urls": me.client_url(tls=tls),
        "initial-cluster": ",".join(f"{name}={url}" for name, url in ready.cluster.items()),
        "initial-cluster-state": ready.state,
        "initial-cluster-token": ready.token,
        "heartbeat-interval": ready.timings.heartbeat_ms,
        "election-timeout": ready.timings.election_ms,
        "pre-vote": "true",
        "strict-reconfig-check": "true",
        "quota-backend-bytes": options.store_bytes,
        "auto-compaction-mode": "periodic",
        "auto-compaction-retention": COMPACTION,
        "logger": "zap",
        "log-outputs": "stderr",
        "log-level": "info",
        "experimental-max-learners" if old else "max-learners": MOST_MEMBERS,
    }
    if limit is not None:
        words["snapshot-count"] = consensus_memory.log_entries(limit)
        if not old:
            words["snapshot-catchup-entries"] = words["snapshot-count"]
    if options.tls is not None:
        # etcd's JSON gateway dials the listener for gRPC. Over TLS it would refuse itself there, whatever its
        # certificate. So gRPC has a socket that only the own user reaches, and the port has the gateway.
        words["listen-client-http-urls"] = words["listen-client-urls"]
        words["listen-client-urls"] = f"unix://{data.grpc.name}"
        folder = options.tls.absolute()
        trusted = data.trusted if data.trusted.is_file() else folder / AUTHORITIES
        for prefix in ("", "peer-"):
            words[f"{prefix}cert-file"] = folder / CERTIFICATE
            words[f"{prefix}key-file"] = folder / KEY
            words[f"{prefix}trusted-ca-file"] = trusted.absolute()
            words[f"{prefix}client-cert-auth"] = "true"
            words[f"{prefix or 'client-'}cert-allowed-hostname"] = ",".join(sorted(members))
        # Without this option etcd looks up the names in a peer's certificate, and refuses a peer whose
        # address is none of theirs. That fails behind address translation and while DNS is down.
        skip = "peer-skip-client-san-verification"
        words[f"experimental-{skip}" if old else skip] = "true"
    return [
        str(tools.etcd),
        *(f"--{name}={value}" for name, value in words.items()),
        *(() if options.synced else ("--unsafe-no-fsync",)),
        *(("--force-new-cluster",) if force_new else ()),
    ]


def cluster_token(epoch: int, mark: str | None) -> str:
    """Different for each group and epoch. etcd derives the group's id from it at the founding, so members of
    two groups, or old and new ones, never mix. It reads the token at no other start."""
    return f"{names.CONSENSUS}-{epoch}-{mark}"


def founding_ids(peer_url: str, token: str) -> LogOwner:
    """Of the group that a member with this peer URL founds with this `--initial-cluster-token`."""
    member_id = cluster_identity.hashed(peer_url.encode() + token.encode())
    return LogOwner(cluster_id=cluster_identity.founded_by(member_id), member_id=member_id)
