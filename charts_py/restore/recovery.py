"""Everything that a step of one run needs."""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from functools import cached_property

from charts_py.restore import backup_files
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.inventory import BackupContents
from charts_py.restore.decisions.progress import Progress, Request, timestamp
from charts_py.restore.ownership import Owner


@dataclass(kw_only=True)
class Recovery:
    request: Request
    owner: Owner
    verified: list[str] = field(default_factory=list)
    """The checks that this run has made."""
    surviving_volumes: dict[str, str] = field(default_factory=dict)
    """The claim of each of `Progress.survivors`, by the volume's name."""
    survivors_command: str = ""
    half_restored: list[str] = field(default_factory=list)
    """The claims that an abandoned restore of the region left out, and that this one did not restore."""

    @property
    def cluster(self) -> Cluster:
        return self.owner.cluster

    @property
    def progress(self) -> Progress:
        return self.owner.progress

    @cached_property
    def backup(self) -> BackupContents:
        return backup_files.read_contents(self.cluster, self.progress.backup)

    def record_check(self, description: str) -> None:
        self.progress.checks[description] = timestamp(time.time())
        if description not in self.verified:
            self.verified.append(description)
