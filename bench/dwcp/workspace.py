"""Where a benchmark runs, and how much of it: folders, keys, certificates; tools in turns."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import trustme

from bench.dwcp.sample_files import write_random
from bench.dwcp.transfer import Attempt, Runs, Task, Tool, run
from bench.dwcp.wan_link import Line, Profile
from bench.measure import in_turns, run_command, say
from charts_py.contract.access.certificates import agent_name
from tests.fakes.transfer_agent import issue

TMPFS: Final = Path("/dev/shm")
REPORTED_ORDER: Final = Path("/sys/module/page_reporting/parameters/page_reporting_order")
"""Free memory goes back to the host in pieces of at least this many pages, as a power of two."""

_NO_ORDER: Final = "11"
"""Larger than any free piece there is (Linux: MAX_PAGE_ORDER is 10 on x86-64 and arm64 with 4 KiB pages)."""


@contextlib.contextmanager
def memory_folder() -> Iterator[tuple[Path, str]]:
    """An empty folder in memory, removed afterwards, and what its memory is like, as a sentence.

    Two things can take more processor time than moving a file, whoever moves it. A tmpfs takes its memory by
    pages of 4 KiB unless it is told otherwise. And a virtual machine may give free memory back to its host,
    and fetches it again at the first touch. Both need root to change."""
    folder = Path(tempfile.mkdtemp(prefix="dwcp-bench-", dir=TMPFS))
    mount = ["mount", "-t", "tmpfs", "-o", "huge=always,mode=0700", "dwcp-bench", str(folder)]
    large = not subprocess.run(mount, capture_output=True, check=False).returncode
    try:
        with _memory_kept() as kept:
            pages = "large" if large else "small"
            host = "stays with this machine" if kept else "may go back to a host meanwhile"
            yield folder, f"Files lie in a tmpfs with {pages} pages; memory that is free {host}."
    finally:
        if large:
            # Lazily: a tool that was ended may still have a file open.
            subprocess.run(["umount", "--lazy", str(folder)], check=False)
        shutil.rmtree(folder, ignore_errors=True)


@contextlib.contextmanager
def _memory_kept() -> Iterator[bool]:
    if not REPORTED_ORDER.exists():
        yield True
        return
    before = REPORTED_ORDER.read_text()
    try:
        with contextlib.suppress(OSError):
            REPORTED_ORDER.write_text(_NO_ORDER)
        # A kernel may take another value than the one it is given.
        yield REPORTED_ORDER.read_text().strip() == _NO_ORDER
    finally:
        with contextlib.suppress(OSError):
            REPORTED_ORDER.write_text(before)


SENDER: Final = agent_name("bench", "sender")
RECEIVER: Final = agent_name("bench", "receiver")

_SERVER: Final = """\
HostKey {0}/host
AuthorizedKeysFile {0}/user.pub
StrictModes no
UsePAM no
PidFile none
PermitRootLogin prohibit-password
PasswordAuthentication no
PrintMotd no
Subsystem sftp internal-sftp
"""
"""Everything that concerns speed is as the package has it."""

_CLIENT: Final = """\
IdentityFile {0}/user
IdentitiesOnly yes
UserKnownHostsFile {0}/known
HostKeyAlias receiver
StrictHostKeyChecking yes
BatchMode yes
"""


def write_certificates(folder: Path) -> None:
    """In folders shaped as a Kubernetes TLS Secret."""
    folder.mkdir(mode=0o700, parents=True)
    authority = trustme.CA()
    for end, name in (("sender", SENDER), ("receiver", RECEIVER)):
        issue(authority, folder / end, name)


def write_ssh(folder: Path) -> None:
    """`server` and `client` are files that are given by `-f` and `-F`. Without `ssh-keygen` there is none."""
    if shutil.which("ssh-keygen") is None:
        return
    for name in ("host", "user"):
        run_command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name)
    (folder / "known").write_text(f"receiver {(folder / 'host.pub').read_text()}")
    (folder / "server").write_text(_SERVER.format(folder))
    (folder / "client").write_text(_CLIENT.format(folder))
    if os.getuid() == 0:
        # Where Debian's sshd goes when it gives up its rights; made by the service, which needn't run.
        Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)


@dataclass(frozen=True, kw_only=True)
class Place:
    """`folder` is in memory where it can be, `disk` on a disk; `kept` stays for the next benchmark. `wan`
    emulates lines. `seconds` is what a file takes at a line's rate. After `until` (monotonic) nothing begins
    that can be left out."""

    folder: Path
    disk: Path
    kept: Path
    secrets: Path
    wan: str
    quick: bool
    seconds: float
    runs: int
    lines: Sequence[Profile]
    until: float
    problems: list[str] = field(default_factory=list)
    """What could not be measured, and why."""

    @contextlib.contextmanager
    def random_file(self, size: int) -> Iterator[Path]:
        say(f"{size / 1e6:.0f} MB")
        path = self.folder / "random"
        write_random(path, size)
        try:
            yield path
        finally:
            path.unlink()

    def in_turns(
        self,
        tools: Sequence[Tool],
        source: Path,
        line: Line,
        *,
        limit_s: float,
        least: int = 1,
        old: Path | None = None,
    ) -> list[Runs]:
        move = partial(self.transfer, source=source, line=line, limit_s=limit_s, old=old)
        found = in_turns({tool.name: partial(move, tool) for tool in tools}, max(least, self.runs))
        return [Runs(tool=name, outcomes=outcomes) for name, outcomes in found.items()]

    def transfer(
        self, tool: Tool, source: Path, line: Line, *, limit_s: float, old: Path | None = None
    ) -> Attempt:
        """`source` by one tool over one line into an empty folder."""
        task = Task(source=source, line=line, folder=self.folder, secrets=self.secrets, old=old)
        outcome = run(tool, task, limit_s=limit_s)
        told = outcome if isinstance(outcome, str) else f"{outcome.wall_s:.2f} s{' and more' * outcome.cut}"
        say(f"  {tool.name}: {told}")
        return outcome
