"""Set up the directories, SSH keys and certificates of the transfer benchmark, and run tools in them."""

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
from bench.dwcp.wan_link import Link, LinkProfile
from bench.measure import progress, run_command, run_interleaved
from charts_py.contract.access.certificates import agent_name
from tests.fakes.transfer_agent import write_certificate

TMPFS: Final = Path("/dev/shm")
PAGE_REPORTING_ORDER: Final = Path("/sys/module/page_reporting/parameters/page_reporting_order")
"""A VM returns free memory to its host in blocks of at least 2 to the power of this many pages."""

_REPORTING_DISABLED: Final = "11"
"""Larger than any free block. Linux's MAX_PAGE_ORDER is 10 on x86-64 and arm64 with 4 KiB pages."""


@contextlib.contextmanager
def tmpfs_directory() -> Iterator[tuple[Path, str]]:
    """Yield an empty temporary directory in memory, and a sentence that describes that memory.

    Two effects can cost any tool more CPU time than the transfer itself. By default, a tmpfs allocates 4 KiB
    pages. A VM may also return free memory to its host, and fault it back in on first access. Both are
    avoided when running as root.
    """
    directory = Path(tempfile.mkdtemp(prefix="dwcp-bench-", dir=TMPFS))
    mount = ["mount", "-t", "tmpfs", "-o", "huge=always,mode=0700", "dwcp-bench", str(directory)]
    huge_pages = not subprocess.run(mount, capture_output=True, check=False).returncode
    try:
        with _disable_page_reporting() as reporting_disabled:
            pages = "large" if huge_pages else "small"
            host = (
                "is not returned to a hypervisor" if reporting_disabled else "may be returned to a hypervisor"
            )
            yield directory, f"Files are in a tmpfs with {pages} pages; memory that is free {host}."
    finally:
        if huge_pages:
            # Unmount lazily, because a killed tool may still have a file open.
            subprocess.run(["umount", "--lazy", str(directory)], check=False)
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def _disable_page_reporting() -> Iterator[bool]:
    if not PAGE_REPORTING_ORDER.exists():
        yield True
        return
    original = PAGE_REPORTING_ORDER.read_text()
    try:
        with contextlib.suppress(OSError):
            PAGE_REPORTING_ORDER.write_text(_REPORTING_DISABLED)
        # Read the value back, because the kernel may not accept it as given.
        yield PAGE_REPORTING_ORDER.read_text().strip() == _REPORTING_DISABLED
    finally:
        with contextlib.suppress(OSError):
            PAGE_REPORTING_ORDER.write_text(original)


SENDER: Final = agent_name("bench", "sender")
RECEIVER: Final = agent_name("bench", "receiver")

_SSHD_CONFIG: Final = """\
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
"""All settings that affect speed keep the package's defaults."""

_SSH_CONFIG: Final = """\
IdentityFile {0}/user
IdentitiesOnly yes
UserKnownHostsFile {0}/known
HostKeyAlias receiver
StrictHostKeyChecking yes
BatchMode yes
"""


def write_certificates(directory: Path) -> None:
    """Issue certificates for the sender and the receiver, each laid out like a Kubernetes TLS Secret."""
    directory.mkdir(mode=0o700, parents=True)
    ca = trustme.CA()
    for end, name in (("sender", SENDER), ("receiver", RECEIVER)):
        write_certificate(ca, directory / end, name)


def write_ssh(directory: Path) -> None:
    """Write SSH keys and the configuration files `server` (for `sshd -f`) and `client` (for `ssh -F`).

    Does nothing if `ssh-keygen` is not installed.
    """
    if shutil.which("ssh-keygen") is None:
        return
    for name in ("host", "user"):
        run_command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / name)
    (directory / "known").write_text(f"receiver {(directory / 'host.pub').read_text()}")
    (directory / "server").write_text(_SSHD_CONFIG.format(directory))
    (directory / "client").write_text(_SSH_CONFIG.format(directory))
    if os.getuid() == 0:
        # Debian's sshd needs this directory for privilege separation. The service creates it, but may not be
        # running.
        Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)


@dataclass(frozen=True, kw_only=True)
class Workspace:
    """The directories and settings that all parts of the benchmark share.

    Attributes:
        directory: For temporary files, in memory if possible.
        disk_dir: For temporary files that must be on a disk.
        cache_dir: For files that later benchmark runs reuse.
        wan: The WAN emulator.
        seconds: How long a file should take at the link's rate.
        deadline: The monotonic time after which optional measurements are skipped.
    """

    directory: Path
    disk_dir: Path
    cache_dir: Path
    secrets: Path
    wan: str
    quick: bool
    seconds: float
    runs: int
    profiles: Sequence[LinkProfile]
    deadline: float
    problems: list[str] = field(default_factory=list)
    """The measurements that failed, with their reasons."""

    @contextlib.contextmanager
    def random_file(self, size: int) -> Iterator[Path]:
        progress(f"{size / 1e6:.0f} MB")
        path = self.directory / "random"
        write_random(path, size)
        try:
            yield path
        finally:
            path.unlink()

    def compare_tools(
        self,
        tools: Sequence[Tool],
        source: Path,
        link: Link,
        *,
        limit_s: float,
        min_runs: int = 1,
        old: Path | None = None,
    ) -> list[Runs]:
        run_tool = partial(self.transfer, source=source, link=link, limit_s=limit_s, old=old)
        results = run_interleaved(
            {tool.name: partial(run_tool, tool) for tool in tools}, max(min_runs, self.runs)
        )
        return [Runs(tool=name, outcomes=outcomes) for name, outcomes in results.items()]

    def transfer(
        self, tool: Tool, source: Path, link: Link, *, limit_s: float, old: Path | None = None
    ) -> Attempt:
        """Transfer `source` into an empty directory with one tool, and print the outcome."""
        task = Task(source=source, link=link, directory=self.directory, secrets=self.secrets, old=old)
        outcome = run(tool, task, limit_s=limit_s)
        summary = (
            outcome
            if isinstance(outcome, str)
            else f"{outcome.wall_s:.2f} s{' (timeout)' * outcome.timed_out}"
        )
        progress(f"  {tool.name}: {summary}")
        return outcome
