"""Run a tool with limits on its time, memory and output."""

from __future__ import annotations

import os
import re
import resource
import selectors
import shutil
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from charts_py.renderers.error_output import Input, error_message
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError

TIMEOUT_SECONDS: Final = 90
"""The default of the repo-server's `ARGOCD_EXEC_TIMEOUT`."""
MAX_OUTPUT_BYTES: Final = 64 * 2**20
_MAX_MEMORY_BYTES: Final = 2 * 2**30
_NO_NETWORK: Final = "http://network-disabled.invalid:99999"
"""A proxy with an invalid port. A request fails before the tool resolves a name or opens a connection."""


def find_tool(*names: str) -> str:
    """Return the path of the first of the programs that is installed."""
    for name in names:
        if path := shutil.which(name):
            return str(Path(path).absolute())
    raise NotRenderedError(f"{names[0]} is not on PATH.", f"Install {names[0]}, and run the command again.")


def run_offline(
    command: Sequence[str], directory: Path, workspace: Path, inputs: Iterable[Input] = ()
) -> bytes:
    """Run a renderer without the user's variables, Helm settings, cluster access or network access.

    `inputs` is read only if the renderer fails, to find the secrets that the error must not quote.
    """
    unused = f"{workspace}/unused"
    environment = {
        # The launchers of version managers need these two.
        **{name: os.environ[name] for name in ("PATH", "HOME") if name in os.environ},
        **dict.fromkeys(("HELM_CONFIG_HOME", "HELM_CACHE_HOME", "HELM_DATA_HOME", "HELM_PLUGINS"), unused),
        **dict.fromkeys(("HTTP_PROXY", "HTTPS_PROXY"), _NO_NETWORK),
        "GIT_ALLOW_PROTOCOL": "none",
        "KUBECONFIG": unused,
        "TMPDIR": str(workspace),
    }
    result = run(command, directory, environment, TIMEOUT_SECONDS)
    if result.returncode == 0:
        return result.stdout
    name = Path(command[0]).name
    # Remove the directories of the copies, so that the message names the user's files.
    stderr = re.sub(re.escape(os.fsencode(workspace)) + rb"(/\w+(/files)?/?)?", b"", result.stderr)
    reason = f"{name} failed: {error_message(stderr, inputs)}"
    if b"external plugins disabled" in stderr or _NO_NETWORK.rpartition(":")[2].encode() in stderr:
        raise NotRenderedError(reason, "Plugins and downloads are disabled. Review this source manually.")
    if result.returncode != 1:
        raise NotRenderedError(reason, f"Check that {name} works and needs less than 2 GiB of memory.")
    raise BrokenSourceError(reason, "Fix the source.")


def run(
    command: Sequence[str], directory: Path, environment: Mapping[str, str], timeout: float
) -> subprocess.CompletedProcess[bytes]:
    """Run a program, and stop it if it exceeds a limit."""
    name, pipe = Path(command[0]).name, subprocess.PIPE
    try:
        process = subprocess.Popen(
            command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe
        )
    except (OSError, ValueError) as error:
        raise NotRenderedError(
            f"{name} cannot be started: {error}.", "Check its installation and the options of the source."
        ) from error
    with process:
        try:
            # Child processes inherit these limits. `prlimit` exists only on Linux.
            with suppress(AttributeError, OSError, ValueError):
                resource.prlimit(process.pid, resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES,) * 2)
                resource.prlimit(process.pid, resource.RLIMIT_CPU, (int(timeout) * 2 + 1,) * 2)
            stdout, stderr = _read_output(process, name, timeout)
        except BaseException:
            process.kill()
            raise
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)


def _read_output(process: subprocess.Popen[bytes], name: str, timeout: float) -> tuple[bytes, bytes]:
    assert process.stdout is not None
    assert process.stderr is not None
    deadline = time.monotonic() + timeout
    stdout, stderr = bytearray(), bytearray()
    with selectors.PollSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ, stdout)
        selector.register(process.stderr, selectors.EVENT_READ, stderr)
        while selector.get_map():
            if time.monotonic() > deadline:
                raise NotRenderedError(
                    f"{name} did not finish within {timeout:g} seconds.",
                    "Run the command again, or review this source manually.",
                )
            if len(stdout) + len(stderr) > MAX_OUTPUT_BYTES:
                raise NotRenderedError(
                    f"{name} printed more than {MAX_OUTPUT_BYTES // 2**20} MiB.", "Split the Application."
                )
            for key, _ in selector.select(deadline - time.monotonic()):
                chunk = os.read(key.fd, 2**16)
                key.data.extend(chunk)
                if not chunk:
                    selector.unregister(key.fileobj)
    return bytes(stdout), bytes(stderr)
