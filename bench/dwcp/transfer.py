"""Run and measure one transfer with one tool, and verify the received file."""

from __future__ import annotations

import getpass
import re
import shlex
import shutil
import statistics
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from bench.dwcp.sample_files import same_content, total_size
from bench.dwcp.wan_link import Link
from bench.measure import EXPECTED_ERRORS, MeasuredProcess, MeasureError, Run, build_argv, run_command
from tests import worker
from tests.harness.wait import wait_until

MEMORY_SAMPLE_INTERVAL_SECONDS: Final = 0.05
_READY_TIMEOUT_SECONDS: Final = 60.0
_CHILDREN_TIMEOUT_SECONDS: Final = 2.0
_GRACE_SECONDS: Final = 10.0
_LISTENING: Final = re.compile(rb"listening on", re.IGNORECASE)

SSH: Final = "ssh -F {secrets}/client -p {port}"
SSHD: Final = "{sshd} -D -e -f {secrets}/server -p {port} -o ListenAddress={host}"


@dataclass(frozen=True, kw_only=True)
class Task:
    """A transfer of `source` into an empty directory at the receiver.

    `old` is an earlier version that both ends already have. `secrets` contains the keys and certificates of
    both ends.
    """

    source: Path
    link: Link
    directory: Path
    secrets: Path
    old: Path | None = None
    port: int = field(default_factory=worker.port)

    @property
    def target(self) -> Path:
        return self.directory / "target" / self.source.name

    @property
    def scratch(self) -> Path:
        """Return a directory that is emptied before each run."""
        return self.directory / "scratch"

    def argv(self, script: str, remote_command: str = "", *, work_dir: Path | None = None) -> list[str]:
        """Fill in the placeholders of one of a tool's command templates, and return the argv."""
        values: dict[str, object] = {
            "python": sys.executable,
            "sshd": shutil.which("sshd"),
            "user": getpass.getuser(),
            "host": self.link.b.address,
            "port": self.port,
            "secrets": self.secrets,
            "source": self.source,
            "name": self.source.name,
            # The trailing slash makes rsync copy the contents of the directory.
            "content": f"{self.source}/" if self.source.is_dir() else self.source,
            "inside": str(self.source).lstrip("/"),
            "old": self.old,
            "target": self.target,
            "folder": self.target.parent,
            "mine": work_dir or self.scratch,
            "end": "",
        }
        quoted = {name: shlex.quote(str(value)) for name, value in values.items()}
        values["ssh"] = ssh = SSH.format(**quoted)
        return build_argv(
            script, **values, there=remote_command.format(**{**quoted, "ssh": shlex.quote(ssh), "end": "-b"})
        )


@dataclass(frozen=True, kw_only=True)
class Tool:
    """The command templates for the client and the server of a transfer tool.

    `Task.argv` defines the placeholders. `{mine}` is the tool's work directory. In `client`, `{there}`
    expands to `remote_command`, which runs in the receiver's shell. The server must print "listening on" when
    it is ready.
    """

    name: str
    client: str
    remote_command: str = ""
    server: str = SSHD
    needs: Sequence[str] = ()
    """The required programs. The report lists the version of the first one."""
    variables: str = ""
    """Environment variables for the client, remote and seed commands. `{end}` differs between the ends."""
    seed_script: str = ""
    """Creates stores in `{mine}` that contain the old version. They are cached, and each run gets a copy."""
    prepare: Callable[[Task], None] = lambda _: None
    """Runs before each transfer. Like `seed_script`, it is not measured."""
    environment: Callable[[], Mapping[str, str] | None] = lambda: None

    def script(self, template: str) -> str:
        return f"export {self.variables}\n{template}" if self.variables else template


def copy_old(task: Task) -> None:
    """Put the old version at the target path with its timestamps, as an earlier transfer would have."""
    if task.old is not None:
        run_command("cp", "-a", "--", task.old, task.target)


@dataclass(frozen=True, kw_only=True)
class Transfer:
    """The measurements of both ends of one transfer.

    `wire_bytes` is None if the link does not count bytes. `stdout` is the client's output.
    """

    size: int
    sender: Run
    receiver: Run
    wire_bytes: int | None
    stdout: str = ""

    @property
    def timed_out(self) -> bool:
        """Return whether the sender was killed at the time limit, before the file arrived."""
        return self.sender.timed_out

    @property
    def wall_s(self) -> float:
        return self.sender.wall_s

    @property
    def rate(self) -> float:
        return 0.0 if self.timed_out else self.size / self.wall_s


Attempt = Transfer | str
"""A measured transfer, or the reason why there is no measurement."""


@dataclass(frozen=True, kw_only=True)
class Runs:
    """All attempts of one tool at the same transfer."""

    tool: str
    outcomes: Sequence[Attempt] = ()

    @property
    def completed(self) -> list[Transfer]:
        """Return the runs in which the file arrived."""
        return [each for each in self.outcomes if isinstance(each, Transfer) and not each.timed_out]

    @property
    def failed(self) -> bool:
        """Return whether the tool was run and never completed a transfer."""
        return bool(self.outcomes) and not self.completed

    @property
    def problem(self) -> str:
        """Return the reason why there is no result, or an empty string if there is one."""
        if self.completed:
            return ""
        first = next(iter(self.outcomes), "not run")
        return first if isinstance(first, str) else f"more than {first.wall_s:.0f} s (stopped)"

    def median(self, metric: Callable[[Transfer], float | None]) -> float | None:
        """Return the median of `metric` over the completed runs that have it, or None if there are none."""
        values = [each for run in self.completed if (each := metric(run)) is not None]
        return statistics.median(values) if values else None

    @property
    def rate(self) -> float | None:
        return self.median(lambda run: run.rate)

    @property
    def wall_s(self) -> float | None:
        return self.median(lambda run: run.wall_s)

    @property
    def wire_bytes(self) -> float | None:
        return self.median(lambda run: run.wire_bytes)


def run(tool: Tool, task: Task, *, limit_s: float) -> Attempt:
    """Run one transfer, then verify and remove the received file. Failures are returned as strings."""
    if missing := [program for program in tool.needs if shutil.which(program) is None]:
        return f"{', '.join(missing)}: not installed"
    directories = (task.scratch, task.target.parent)
    try:
        for directory in directories:
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir(parents=True)
        return _run(tool, task, limit_s)
    except EXPECTED_ERRORS as error:
        lines = [line for line in str(error).splitlines() if line.strip()] or [type(error).__name__]
        return f"failed: {lines[-1].strip()[:160]}"
    finally:
        for directory in directories:
            shutil.rmtree(directory, ignore_errors=True)


def _run(tool: Tool, task: Task, limit_s: float) -> Attempt:
    tool.prepare(task)
    if tool.seed_script:
        shutil.copytree(_seeded_stores(tool, task), task.scratch, dirs_exist_ok=True)
    logs, environment = task.scratch / "logs", tool.environment()
    logs.mkdir()
    with start_server([*task.link.b.prefix, *task.argv(tool.server)], logs / "server", environment) as server:
        before, startup_cpu_s = task.link.wire_bytes(), server.cpu_s
        command = [
            *task.link.a.prefix,
            *task.argv(tool.script(tool.client), tool.script(tool.remote_command)),
        ]
        with MeasuredProcess(
            command,
            output=logs / "client",
            environment=environment,
            interval_s=MEMORY_SAMPLE_INTERVAL_SECONDS,
        ) as client:
            sender = client.wait(limit_s)
        after = task.link.wire_bytes()
        if not sender.timed_out:
            server.wait_for_children(_CHILDREN_TIMEOUT_SECONDS)
        receiver = server.stop(_GRACE_SECONDS if not sender.timed_out else 0.0)
    if not sender.timed_out and not same_content(task.source, task.target):
        return "failed: the received file differs from the source"
    return Transfer(
        size=total_size(task.source),
        sender=sender,
        receiver=replace(receiver, cpu_s=max(0.0, receiver.cpu_s - startup_cpu_s)),
        wire_bytes=None if before is None or after is None else after - before,
        stdout=(logs / "client").read_text(errors="replace"),
    )


def _seeded_stores(tool: Tool, task: Task) -> Path:
    assert task.old is not None
    cached = task.old.parent / "prepared" / tool.needs[0]
    if not cached.is_dir():
        unfinished = cached.with_suffix(".unfinished")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        run_command(*task.argv(tool.script(tool.seed_script), work_dir=unfinished))
        unfinished.rename(cached)
    return cached


def start_server(
    command: Sequence[str], log: Path, environment: Mapping[str, str] | None = None
) -> MeasuredProcess:
    """Start a server, and wait until it prints that it is listening.

    Raises:
        MeasureError: The server exited first.
        TimeoutError: The server did not become ready in time.
    """
    server = MeasuredProcess(
        command, output=log, environment=environment, interval_s=MEMORY_SAMPLE_INTERVAL_SECONDS
    )
    command_line = " ".join(command)

    def listens() -> bool:
        if _LISTENING.search(log.read_bytes() + server.errors().encode()):
            return True
        if not server.running:
            raise MeasureError(f"{command_line}: exited before it listened\n{server.errors()}")
        return False

    try:
        wait_until(f"{command_line} listening", listens, seconds=_READY_TIMEOUT_SECONDS, interval=0.01)
    except BaseException:
        server.stop(0.0)
        raise
    return server
