"""One transfer by one tool: what it is given, how both ends are called, what it took."""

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
    """`source` is to arrive in an empty folder of the receiver. `old` is a former version of it, which both
    have. `secrets`: keys and certificates of both ends."""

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
        """Empty before each run."""
        return self.directory / "scratch"

    def argv(self, script: str, remote_command: str = "", *, work_dir: Path | None = None) -> list[str]:
        """What a line of a tool means here."""
        values: dict[str, object] = {
            "python": sys.executable,
            "sshd": shutil.which("sshd"),
            "user": getpass.getuser(),
            "host": self.link.b.address,
            "port": self.port,
            "secrets": self.secrets,
            "source": self.source,
            "name": self.source.name,
            # With the slash it is what is in a folder that goes there.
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
    """How both ends are called. Names in braces are those of `Task.words`, and `{there}` in the client's line
    is the line `there`, which is for the receiver's shell. The server says that it listens."""

    name: str
    client: str
    remote_command: str = ""
    server: str = SSHD
    needs: Sequence[str] = ()
    """Programs; the version of the first one is told."""
    variables: str = ""
    """For all of its lines. `{end}` differs between the ends."""
    seed_script: str = ""
    """Makes stores in `{mine}` that have the old version. They are kept, and each run has a copy."""
    prepare: Callable[[Task], None] = lambda _: None
    """Not measured, as `first` isn't."""
    environment: Callable[[], Mapping[str, str] | None] = lambda: None

    def script(self, template: str) -> str:
        return f"export {self.variables}\n{template}" if self.variables else template


def copy_old(task: Task) -> None:
    """Have the old version in the target's place, with its times, as an earlier run has left it."""
    if task.old is not None:
        run_command("cp", "-a", "--", task.old, task.target)


@dataclass(frozen=True, kw_only=True)
class Transfer:
    """Both ends of one transfer. `wire_bytes` is None where the line doesn't count; `said` is what the
    client wrote on standard output."""

    size: int
    sender: Run
    receiver: Run
    wire_bytes: int | None
    stdout: str = ""

    @property
    def timed_out(self) -> bool:
        """Whether it was ended at the limit: the file did not arrive."""
        return self.sender.timed_out

    @property
    def wall_s(self) -> float:
        return self.sender.wall_s

    @property
    def rate(self) -> float:
        return 0.0 if self.timed_out else self.size / self.wall_s


Attempt = Transfer | str
"""Or why there is no figure."""


@dataclass(frozen=True, kw_only=True)
class Runs:
    tool: str
    outcomes: Sequence[Attempt] = ()

    @property
    def completed(self) -> list[Transfer]:
        """Runs in which the file arrived."""
        return [each for each in self.outcomes if isinstance(each, Transfer) and not each.timed_out]

    @property
    def failed(self) -> bool:
        """Whether the tool was run and never did it."""
        return bool(self.outcomes) and not self.completed

    @property
    def problem(self) -> str:
        """Why there is no figure; empty where there is one."""
        if self.completed:
            return ""
        first = next(iter(self.outcomes), "not run")
        return first if isinstance(first, str) else f"more than {first.wall_s:.0f} s, then ended"

    def median(self, metric: Callable[[Transfer], float | None]) -> float | None:
        """Of the runs that have this figure; None without one."""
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
    """One transfer; what goes wrong is an outcome too. The arrived file is compared and removed."""
    if missing := [program for program in tool.needs if shutil.which(program) is None]:
        return f"{', '.join(missing)}: not found here"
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
        return "failed: what arrived is not what was sent"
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
    """A server that has said that it listens. Raises MeasureError when it ends, TimeoutError when it doesn't
    say so."""
    server = MeasuredProcess(
        command, output=log, environment=environment, interval_s=MEMORY_SAMPLE_INTERVAL_SECONDS
    )
    command_line = " ".join(command)

    def listens() -> bool:
        if _LISTENING.search(log.read_bytes() + server.errors().encode()):
            return True
        if not server.running:
            raise MeasureError(f"{command_line}: ended before it listened\n{server.errors()}")
        return False

    try:
        wait_until(f"{command_line} listening", listens, seconds=_READY_TIMEOUT_SECONDS, interval=0.01)
    except BaseException:
        server.stop(0.0)
        raise
    return server
