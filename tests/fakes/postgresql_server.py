"""Run the system's PostgreSQL server with a given configuration."""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import pytest


@contextmanager
def running_postgresql(files: Mapping[str, str], options: str) -> Iterator[Callable[[str], str]]:
    """Yield a function that runs SQL as the superuser.

    Args:
        files: The content of the files to replace in the data directory, by name.
        options: Further arguments of the server.
    """
    bin_dirs = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: int(path.parent.name))
    if not bin_dirs:
        pytest.skip("PostgreSQL is not installed: apt-get install postgresql")
    # The server refuses to run as root.
    user = pwd.getpwnam("postgres").pw_uid if os.getuid() == 0 else os.getuid()

    def run(name: str, *arguments: str) -> str:
        command = [str(bin_dirs[-1] / name), *arguments]
        result = subprocess.run(command, user=user, cwd="/", capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    # Only pytest's user can enter pytest's directory.
    with tempfile.TemporaryDirectory(prefix="novacron-postgresql-") as home:
        shutil.chown(home, user)
        data = Path(home, "server")
        run("initdb", "--auth=trust", "--username=postgres", "--no-sync", f"--pgdata={data}")
        for name, text in files.items():
            (data / name).write_text(text)
            (data / name).chmod(0o600)
            shutil.chown(data / name, user)
        options += f" -c unix_socket_directories={home}"
        run("pg_ctl", "start", "--wait", f"--pgdata={data}", f"--log={home}/log", f"--options={options}")
        try:
            yield lambda sql: run(
                "psql", f"--host={home}", "--username=postgres", "-AtF=", f"--command={sql}"
            )
        finally:
            run("pg_ctl", "stop", "--mode=immediate", f"--pgdata={data}")
