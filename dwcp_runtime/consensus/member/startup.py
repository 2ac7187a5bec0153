"""Start the local etcd: inspect the disk, the grant and the peers, and do what `bootstrap` decides.

This module also builds etcd's command line.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final, Literal, assert_never

from charts_py.contract import names, path_checks
from charts_py.contract.processes import consensus_memory
from charts_py.contract.program import memory
from dwcp_runtime.consensus.decisions import bootstrap, cluster_identity, timing
from dwcp_runtime.consensus.decisions.bootstrap import Cluster
from dwcp_runtime.consensus.decisions.peer_map import MAX_MEMBERS
from dwcp_runtime.consensus.decisions.view import Joiner, Timings
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogOwner
from dwcp_runtime.consensus.etcd.process import EtcdProcess, start_etcd
from dwcp_runtime.consensus.etcd.tools import EtcdTools
from dwcp_runtime.consensus.member.bootstrap_lock import GrantError
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.member.options import MemberOptions
from dwcp_runtime.process import logs
from dwcp_runtime.process.tls_context import CA_BUNDLE, CERTIFICATE, KEY

COMPACTION_RETENTION: Final = "1h"
"""How long etcd keeps old revisions. A watch can resume from any revision within this period."""

_log = logs.logger("consensus")


@dataclass(frozen=True, kw_only=True)
class StartConfig:
    """The settings with which etcd can be started now."""

    state: Literal["new", "existing"]
    """The value of `--initial-cluster-state`, which applies to the member's first start."""
    initial_cluster: Mapping[str, str]
    """The peer URLs of all members by name, including this one. etcd reads them only at its first start."""
    epoch: int
    token: str = names.CONSENSUS
    """See `cluster_token`."""
    timings: Timings
    record_grant: bool = False
    """Whether to record the bootstrap in the grant once the cluster has a leader."""
    joined: bool = False
    """Whether this is the first start of a newly admitted member."""


@dataclass(frozen=True, kw_only=True)
class NotReady:
    """The result of a step after which etcd cannot start yet."""

    reason: str = ""
    retry_now: bool = False
    """Whether to take the next step immediately, because this one made progress."""
    joining: bool = False
    retired: bool = False


class Startup:
    """Performs the steps that lead to a running local etcd."""

    def __init__(self, member: LocalMember) -> None:
        self._member = member
        self._data = member.data
        self._peer_url = member.options.me.peer_url(tls=member.trust is not None)

    async def step(self) -> StartConfig | NotReady:
        """Decide and perform one startup step.

        Raises:
            DataDirError: The data directory cannot be used.
        """
        disk, grant = await self._member.read_disk_and_grant()
        discovered = await self._member.finder.find(disk, grant)
        start = bootstrap.decide_start(self._member.name, disk, grant, discovered)
        match start:
            case bootstrap.AssignDiskId():
                logs.event(_log, "disk-id-assigned", instance=self._data.assign_disk_id())
            case bootstrap.TakeGrant(instance=instance):
                try:
                    await self._member.grant.take(instance)
                except GrantError as error:
                    return NotReady(reason=str(error))
                logs.event(_log, "grant-requested", instance=instance)
            case bootstrap.SetAside(reason=reason):
                moved_to = self._data.set_aside()
                logs.event(
                    _log,
                    "data-set-aside",
                    level=logging.WARNING,
                    why=reason,
                    kept=str(moved_to) if moved_to else None,
                )
            case bootstrap.RemoveUnusedLog():
                self._data.remove_unused_log()
                logs.event(_log, "unused-log-removed", why="etcd was stopped during the bootstrap")
            case bootstrap.StartNewCluster(epoch=epoch, mark=mark):
                logs.event(_log, "bootstrapping", epoch=epoch, group=mark)
                ids = bootstrap_ids(self._peer_url, cluster_token(epoch, mark))
                self._data.update(epoch=epoch, mark=mark, cluster_id=ids.cluster_id, member_id=ids.member_id)
                return self._start_config("new", record_grant=True)
            case bootstrap.Restart(record_grant=record_grant):
                return self._start_config("existing", record_grant=record_grant)
            case bootstrap.RequestJoin(instance=instance):
                assert discovered.own is not None
                return await self._request_join(discovered.own, instance)
            case bootstrap.StartAdmitted(member_id=member_id):
                assert discovered.own is not None
                return await self._start_admitted(discovered.own, member_id)
            case bootstrap.Wait(reason=reason, retired=retired):
                return NotReady(reason=reason, retired=retired)
            case _:
                assert_never(start)
        return NotReady(retry_now=True)

    async def _request_join(self, cluster: Cluster, instance: str) -> NotReady:
        joiner = Joiner(name=self._member.name, peer_url=self._peer_url, instance=instance, mark=cluster.mark)
        try:
            await self._member.finder.request_join(cluster, joiner)
        except EtcdError as error:
            return NotReady(reason=f"cannot request to join: {error}", joining=True)
        return NotReady(reason="requested to join; waiting to be admitted as a learner", joining=True)

    async def _start_admitted(self, cluster: Cluster, member_id: int) -> StartConfig:
        await self._member.finder.withdraw(cluster, self._member.name)
        others = {
            member.name or f"unstarted-{member.id:x}": member.peer_url
            for member in cluster.members
            if member.id != member_id
        }
        self._data.update(
            started=True,
            epoch=cluster.epoch,
            mark=cluster.mark,
            cluster_id=cluster.cluster_id,
            member_id=member_id,
            timings=cluster.desired_timings or timing.DEFAULT_TIMINGS,
        )
        logs.event(
            _log, "admitted", member=f"{member_id:x}", members=len(cluster.members), epoch=cluster.epoch
        )
        return self._start_config("existing", others, joined=True)

    def _start_config(
        self,
        state: Literal["new", "existing"],
        others: Mapping[str, str] = MappingProxyType({}),
        *,
        record_grant: bool = False,
        joined: bool = False,
    ) -> StartConfig:
        disk = self._data.update(member_name=self._member.name)
        epoch = disk.epoch or 1
        return StartConfig(
            state=state,
            initial_cluster={**others, self._member.name: self._peer_url},
            token=cluster_token(epoch, disk.mark),
            epoch=epoch,
            timings=disk.timings or timing.DEFAULT_TIMINGS,
            record_grant=record_grant,
            joined=joined,
        )

    async def start(self, ready: StartConfig) -> EtcdProcess:
        """Start the etcd process.

        Raises:
            OSError: The process cannot be started.
        """
        member = self._member
        members = member.trust.record_start() if member.trust is not None else frozenset()
        self._data.count_run()
        argv = etcd_command(member.options, ready, data=member.data, tools=member.tools, members=members)
        process = await start_etcd(argv, cwd=member.data.root, pid_file=member.data.pid_file)
        logs.event(
            _log,
            "etcd-started",
            pid=process.pid,
            state=ready.state,
            epoch=ready.epoch,
            **ready.timings._asdict(),
        )
        return process

    def record_exit(self, ready: StartConfig) -> None:
        """Record that etcd exited or failed to start.

        If a joining etcd wrote no log, the disk is marked as never started.

        Raises:
            DataDirError: The disk state cannot be written.
        """
        self._data.count_run()
        if ready.joined and not self._data.has_log():
            self._data.update(started=False)


def etcd_command(
    options: MemberOptions,
    ready: StartConfig,
    *,
    data: DataDir,
    tools: EtcdTools,
    members: Collection[str],
    force_new: bool = False,
) -> list[str]:
    """Build etcd's command line, which must be run in the member's data directory.

    With TLS, etcd accepts only certificates that contain one of the names in `members`. With `force_new`, it
    turns its data into a new cluster of which it is the only member.
    """
    me, tls, limit = options.me, options.tls is not None, memory.limit()
    scheme, before_3_6 = "https" if tls else "http", tools.version < (3, 6, 0)
    flags = {
        "name": me.name,
        "data-dir": data.etcd.absolute(),
        "listen-peer-urls": f"{scheme}://{options.listen}:{me.peer_port}",
        "listen-client-urls": f"{scheme}://{options.listen}:{me.client_port}",
        "initial-advertise-peer-urls": me.peer_url(tls=tls),
        "advertise-client-urls": me.client_url(tls=tls),
        "initial-cluster": ",".join(f"{name}={url}" for name, url in ready.initial_cluster.items()),
        "initial-cluster-state": ready.state,
        "initial-cluster-token": ready.token,
        "heartbeat-interval": ready.timings.heartbeat_ms,
        "election-timeout": ready.timings.election_ms,
        "pre-vote": "true",
        "strict-reconfig-check": "true",
        "quota-backend-bytes": options.store_bytes,
        "auto-compaction-mode": "periodic",
        "auto-compaction-retention": COMPACTION_RETENTION,
        "logger": "zap",
        "log-outputs": "stderr",
        "log-level": "info",
        "experimental-max-learners" if before_3_6 else "max-learners": MAX_MEMBERS,
    }
    if limit is not None:
        flags["snapshot-count"] = consensus_memory.retained_log_entries(limit)
        if not before_3_6:
            flags["snapshot-catchup-entries"] = flags["snapshot-count"]
    if options.tls is not None:
        # etcd's JSON gateway connects to the gRPC listener. Over TLS, etcd would reject that connection
        # regardless of its certificate. So gRPC uses a Unix socket that only this user can access, and the
        # TCP port serves the gateway.
        flags["listen-client-http-urls"] = flags["listen-client-urls"]
        flags["listen-client-urls"] = f"unix://{data.grpc.name}"
        tls_dir = options.tls.absolute()
        trusted = data.trusted if path_checks.is_file(data.trusted) else tls_dir / CA_BUNDLE
        for prefix in ("", "peer-"):
            flags[f"{prefix}cert-file"] = tls_dir / CERTIFICATE
            flags[f"{prefix}key-file"] = tls_dir / KEY
            flags[f"{prefix}trusted-ca-file"] = trusted.absolute()
            flags[f"{prefix}client-cert-auth"] = "true"
            flags[f"{prefix or 'client-'}cert-allowed-hostname"] = ",".join(sorted(members))
        # Without this option, etcd resolves the names in a peer's certificate and rejects the peer if none
        # matches its address. That fails behind NAT and while DNS is down.
        skip = "peer-skip-client-san-verification"
        flags[f"experimental-{skip}" if before_3_6 else skip] = "true"
    return [
        str(tools.etcd),
        *(f"--{name}={value}" for name, value in flags.items()),
        *(() if options.synced else ("--unsafe-no-fsync",)),
        *(("--force-new-cluster",) if force_new else ()),
    ]


def cluster_token(epoch: int, mark: str | None) -> str:
    """Return an `--initial-cluster-token` that is unique to the cluster and epoch.

    etcd derives the cluster ID from it, so members of different clusters or epochs never mix. It reads the
    token only when it bootstraps a cluster.
    """
    return f"{names.CONSENSUS}-{epoch}-{mark}"


def bootstrap_ids(peer_url: str, token: str) -> LogOwner:
    """Return the cluster and member IDs that etcd derives when it bootstraps with this peer URL and token."""
    member_id = cluster_identity.etcd_id_hash(peer_url.encode() + token.encode())
    return LogOwner(cluster_id=cluster_identity.cluster_id_for(member_id), member_id=member_id)
