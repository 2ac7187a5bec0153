"""Query the receiver's directories to find the entries that `--delete` removes."""

from __future__ import annotations

import asyncio
import math
import stat
from collections.abc import Mapping, Sequence
from typing import Any

from dwcp_runtime.transport import removal, spelling
from dwcp_runtime.transport.query.client import QueryClient
from dwcp_runtime.transport.removal import RemovalPlan, RespelledPatterns, SentDirectory, member_name
from dwcp_runtime.transport.send.bundle_sender import BundleSender
from dwcp_runtime.transport.send.filters import Filters
from dwcp_runtime.transport.send.listing import LocalDirectory, SourcePath, exists_locally
from dwcp_runtime.transport.send.source_names import LocalNames, SourceNames


class MirrorPlanner:
    """Plans removals one batch of directories at a time.

    Parents must be passed before their subdirectories.
    """

    def __init__(
        self,
        query_client: QueryClient,
        bundles: BundleSender,
        sources: Sequence[SourcePath],
        filters: Filters,
        *,
        follows_symlinks: bool,
        is_download: bool,
    ) -> None:
        self._query_client = query_client
        self._bundles = bundles
        self._sources = sources
        self._source_names = SourceNames(sources)
        self._filters = filters
        self._patterns = RespelledPatterns(filters)
        self._follows_symlinks = follows_symlinks
        self._is_download = is_download
        self._shadowed: set[str] = set()
        self._source_parents = {each.name.rpartition("/")[0] for each in sources if len(sources) > 1}
        """Directories in which the sources may collide with each other. The first plan checks them."""

    async def plan(self, directories: Sequence[LocalDirectory]) -> RemovalPlan:
        """Return the removal plan for these directories; see `removal.plan`.

        Raise DwcpError if a query fails.
        """
        sent: dict[str, SentDirectory] = {}
        for directory in directories:
            # There is nothing to remove from a directory that is unreadable, unchanged or new at the
            # receiver.
            if directory.is_readable and not directory.is_unchanged and not directory.is_absent:
                members = sent.setdefault(directory.name, SentDirectory(directory.filter_prefix, {})).members
                members.update({name: stat.S_ISDIR(status.st_mode) for name, status, _ in directory.members})
        if not sent:
            return RemovalPlan()
        queried = [*sorted(self._source_parents.difference(sent)), *sent]
        self._source_parents = set()
        listed = (await self._query_client.query("list", queried)).entries
        remote = removal.group_by_directory(removal.only_members(listed, queried))
        local = await asyncio.to_thread(self._source_names.in_each, remote.keys() & set(queried))
        matches = await self._match_spellings(sent, remote, local)
        collisions = self._adopt_spellings(matches, sent, remote)

        subdirectories = [
            name
            for name, mode, path, _ in removal.candidates(
                sent, remote, set(self._shadowed), follows_symlinks=self._follows_symlinks
            )
            if stat.S_ISDIR(mode) and not self._patterns.excludes(path, is_directory=True)
        ]
        if subdirectories:
            contents = (await self._query_client.query("list", subdirectories, deep=True)).entries
            remote = removal.group_by_directory(contents) | remote
            listed += contents

        def is_local(name: str) -> bool:
            directory, _, basename = name.rpartition("/")
            # Check the exact name first, because the sender's file system may ignore case too.
            return local[directory].may_have(basename) and exists_locally(name, self._sources, self._filters)

        plan = removal.plan(
            sent,
            remote,
            self._patterns,
            shadowed=self._shadowed,
            follows_symlinks=self._follows_symlinks,
            exists_locally=is_local,
            unidentified={name: each.unidentified[0] for name, each in matches.items() if each.unidentified},
        )
        plan.refused.update(collisions)
        empty = {
            # A directory on the command line is spared regardless of its age.
            each.name: each.status.st_mtime_ns if each.parent else -math.inf
            for each in directories
            if not each.members
            and each.name in local
            # Another source may have members in the same directory.
            and not any(is_local(member_name(each.name, name)) for name in local[each.name].names)
        }
        return self._spare_unmounted(plan, empty, listed)

    def _spare_unmounted(
        self, plan: RemovalPlan, empty: Mapping[str, float], listed: Sequence[Sequence[Any]]
    ) -> RemovalPlan:
        """Return the plan without the removals in the `empty` directories that seem to be mount points."""
        names = set(plan.names)
        removed = (
            (name, modified)
            for name, mode, _, modified, *_ in listed
            if name in names and not stat.S_ISDIR(mode)
        )
        for directory in sorted(removal.unmounted_directories(empty, removed)):
            plan = plan.outside(directory)
            # A refused name is not sent, so the mirror does not get the mount point's permissions either.
            plan.refused[directory] = removal.empty_source_reason(is_download=self._is_download)
        return plan

    async def _match_spellings(
        self,
        sent: Mapping[str, SentDirectory],
        remote: removal.RemoteMembers,
        local: Mapping[str, LocalNames],
    ) -> dict[str, spelling.Matches]:
        """Look up the names that the receiver does not list. Return the matches by directory."""

        def is_included(directory: str, basename: str) -> bool:
            if directory in sent and basename in sent[directory].members:
                return True
            return exists_locally(member_name(directory, basename), self._sources, self._filters)

        unlisted: list[str] = []
        for directory in sorted(local):
            names = local[directory].names
            listed = {name.rpartition("/")[2] for name in remote[directory]}
            # An excluded name protects its entry too. It is sent only if it resembles a listed name.
            similar = spelling.similar_names(names, listed)
            unlisted += [
                member_name(directory, basename)
                for basename in sorted(names - listed)
                if basename in similar or is_included(directory, basename)
            ]
        lookups: dict[str, dict[str, bytes]] = {}
        for name, found in (await self._bundles.look_up(unlisted)).items():
            directory, _, basename = name.rpartition("/")
            lookups.setdefault(directory, {})[basename] = found
        return {
            directory: spelling.match(
                results,
                listed=[name.rpartition("/")[2] for name in remote[directory]],
                local={basename for basename in local[directory].names if is_included(directory, basename)},
            )
            for directory, results in lookups.items()
        }

    def _adopt_spellings(
        self,
        matches: Mapping[str, spelling.Matches],
        sent: Mapping[str, SentDirectory],
        remote: dict[str, dict[str, int]],
    ) -> dict[str, str]:
        """Give the entries in `remote` the sender's spelling. Return the colliding names, with the reason."""
        collisions: dict[str, str] = {}
        for directory, each in matches.items():
            members = remote[directory]
            for stored, basename in each.respelled.items():
                members[member_name(directory, basename)] = members.pop(member_name(directory, stored))
                if directory in sent:
                    self._patterns.add(sent[directory].filter_prefix + basename, stored)
            for basename, other in each.colliding.items():
                collisions[member_name(directory, basename)] = spelling.collision_reason(other)
            # Two directories with one entry would remove each other's files.
            for basename in (*each.colliding, *each.colliding.values(), *each.unidentified):
                self._shadowed.add(member_name(directory, basename))
        return collisions
