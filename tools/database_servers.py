"""Run a temporary PostgreSQL or Redis server that listens only on a Unix socket."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_TIMEOUT_SECONDS: Final = 120
_LIBRARIES: Final = "auto_explain,pg_stat_statements,plpgsql"
"""The extensions that every image has and that a fleet file can load."""


def _run(*command: str | Path, stdin: str = "", user: str | None = None) -> str:
    result = subprocess.run(
        command,
        input=stdin,
        user=user,
        cwd="/",
        capture_output=True,
        text=True,
        timeout=_TIMEOUT_SECONDS,
        check=False,
    )
    if result.returncode:
        raise RuntimeError(f"{command[0]} failed: {result.stdout}{result.stderr}")
    return result.stdout


@dataclass(frozen=True)
class PostgresqlServer:
    programs: Path
    directory: str

    @property
    def version(self) -> str:
        return str(int(self.query("SHOW server_version_num")) // 10000)

    def query(self, script: str) -> str:
        return _run(
            self.programs / "psql", "-XAtq", "-h", self.directory, "-U", "postgres", stdin=script
        ).strip()

    def accepted(self, name: str, values: Sequence[str]) -> list[str]:
        """Return the valid values. ALTER SYSTEM validates them without applying them."""
        script = "".join(f"ALTER SYSTEM SET {name} = '{value}';\n\\echo :ERROR\n" for value in values)
        errors = self.query(f"{script}ALTER SYSTEM RESET ALL").split()
        return [value for value, error in zip(values, errors, strict=True) if error == "false"]


@contextmanager
def postgresql_server(programs: Path) -> Iterator[PostgresqlServer]:
    user = "nobody" if os.getuid() == 0 else None  # PostgreSQL refuses to run as root.
    with tempfile.TemporaryDirectory(prefix="novacron-postgresql-") as data:
        if user:
            shutil.chown(data, user)
        _run(
            programs / "initdb", "-A", "trust", "-U", "postgres", "--no-sync", "--no-locale", data, user=user
        )

        control = (programs / "pg_ctl", "-D", data)
        options = f"-F -h '' -k '{data}' -c shared_preload_libraries={_LIBRARIES}"
        _run(*control, "start", "-l", f"{data}/log", "-o", options, user=user)
        try:
            yield PostgresqlServer(programs, data)
        finally:
            _run(*control, "stop", "--mode=immediate", user=user)


@dataclass(frozen=True)
class RedisServer:
    programs: Path
    directory: str

    @property
    def version(self) -> str:
        full = _run(self.programs / "redis-server", "--version").partition("v=")[2]
        return ".".join(full.split(".")[:2])

    def query(self, command: str) -> str:
        return _run(self.programs / "redis-cli", "-s", f"{self.directory}/socket", stdin=f"{command}\n")

    def error(self, name: str, value: str) -> str:
        """Return the server's message about a line of `redis.conf`, or "" if it reads past the line."""
        stop = "port invalid"
        result = subprocess.run(
            [self.programs / "redis-server", "-"],
            input=f"{name} {value}\n{stop}\n",
            cwd=self.directory,
            capture_output=True,
            text=True,
            timeout=_TIMEOUT_SECONDS,
            check=False,
        )
        return "" if stop in result.stderr else result.stderr.splitlines()[-1]


@contextmanager
def redis_server(programs: Path) -> Iterator[RedisServer]:
    with tempfile.TemporaryDirectory(prefix="novacron-redis-") as directory:
        command = [str(programs / "redis-server"), "--port", "0", "--unixsocket", "socket"]
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL) as process:
            try:
                deadline = time.monotonic() + _TIMEOUT_SECONDS
                while not Path(directory, "socket").exists():
                    if process.poll() is not None or time.monotonic() > deadline:
                        raise RuntimeError(f"{command[0]} did not start")
                    time.sleep(0.05)
                yield RedisServer(programs, directory)
            finally:
                process.kill()
