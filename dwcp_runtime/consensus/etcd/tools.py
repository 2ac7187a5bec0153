"""etcd and etcdutl: where they are, whether their version may be trusted, and with which environment they
run.

Little of it is the agent's own. etcd takes every option from a variable, too: `ETCD_FORCE_NEW_CLUSTER` makes
one member a group of its own. And it sends what members tell each other through the proxy that `HTTPS_PROXY`
names.
"""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.processes.consensus_memory import etcd_memory_limit
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.etcd.formats.version import Version, check_version, parse_version
from dwcp_runtime.process import memory


@dataclass(frozen=True, kw_only=True)
class EtcdTools:
    etcd: Path
    etcdutl: Path
    version: Version


def find_tools(directory: Path | None) -> EtcdTools:
    """Look in `folder`, or on PATH. Raises UserError, also for a version that is refused."""
    etcd, etcdutl = _find_program("etcd", directory), _find_program("etcdutl", directory)
    try:
        result = subprocess.run(
            [etcd, "--version"],
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
            stdin=subprocess.DEVNULL,
            env=environment(),
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise UserError(f"cannot run {etcd}: {error}") from error
    version = parse_version(result.stdout)
    check_version(version)
    return EtcdTools(etcd=etcd, etcdutl=etcdutl, version=version)


def _find_program(name: str, directory: Path | None) -> Path:
    path = shutil.which(name, path=str(directory) if directory is not None else None)
    if path is None:
        location = f"in {directory}" if directory is not None else "on PATH"
        raise UserError(f"{name} was not found {location}; specify its directory with --tools DIR")
    return Path(path).resolve()


INHERITED_VARIABLES: Final = ("PATH", "TMPDIR", "GOMAXPROCS", "GOMEMLIMIT")
"""Variables that are passed on. The last two say how many cores and how much memory a Go program may use."""


def environment(
    agent_env: Mapping[str, str] = os.environ, limit: Callable[[], int | None] = memory.limit
) -> dict[str, str]:
    """What of the agent's environment its programs get. Without `GOMEMLIMIT` a Go program takes twice what it
    needs before it gives anything back, whatever the container's `limit` is."""
    env = {name: agent_env[name] for name in INHERITED_VARIABLES if name in agent_env}
    if "GOMEMLIMIT" not in env and (limit_bytes := limit()) is not None:
        env["GOMEMLIMIT"] = str(etcd_memory_limit(limit_bytes))
    return env


def ignored_variables(agent_env: Mapping[str, str] = os.environ) -> tuple[str, ...]:
    """Variables that etcd would take for options, by name."""
    return tuple(sorted(name for name in agent_env if name.startswith("ETCD_")))


class EtcdutlError(Exception):
    """etcdutl failed. The text is the end of what it said."""


async def run_etcdutl(etcdutl: Path, *args: str) -> bytes:
    """What it prints. Raises EtcdutlError. It is killed if the caller is cancelled."""
    process = await asyncio.create_subprocess_exec(
        str(etcdutl),
        *args,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env=environment(),
    )
    try:
        stdout, stderr = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    if process.returncode != 0:
        raise EtcdutlError(stderr.decode(errors="replace").strip()[-300:])
    return stdout


async def database_revision(etcdutl: Path, path: Path) -> int:
    """The store's revision in a snapshot or a database. It waits for an etcd that holds the database. Raises
    EtcdutlError."""
    stdout = await run_etcdutl(etcdutl, "snapshot", "status", str(path), "--write-out=json")
    try:
        return int(json.loads(stdout)["revision"])
    except (ValueError, KeyError, TypeError) as error:
        raise EtcdutlError(f"its output contains no revision: {stdout[:200]!r}") from error
