"""The shell examples of the README and the pages, typed as a newcomer would, in one shell."""

from __future__ import annotations

import fcntl
import os
import re
import signal
import subprocess
import textwrap
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Final

from tests.harness.wait import until
from tests.repository import ROOT

_BLOCK: Final = re.compile(
    r"^( *)```bash\n(.*?)^\1```$(?:\n\n\1```\n(.*?)^\1```$)?", re.MULTILINE | re.DOTALL
)
_DIFFERS: Final = re.compile(r"\.\.\.|\b[0-9a-f]{16}\b|\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d+(?=[,}])")
"""What is another one each time: what a page leaves out, an id, a time, a number in JSON."""


@dataclass(frozen=True, kw_only=True)
class Example:
    text: str
    shown: str = ""
    """What the page says that it prints."""

    def is_shown(self, told: str) -> bool:
        lines = [".*".join(map(re.escape, _DIFFERS.split(line))) for line in self.shown.splitlines()]
        return all(re.search(line, told) for line in lines)


END: Final = Example(text="kill $(jobs -p) 2> /dev/null || true\nwait\n")


def every_example(page: str) -> list[Example]:
    return [
        Example(text=textwrap.dedent(text), shown=textwrap.dedent(shown))
        for _, text, shown in _BLOCK.findall((ROOT / page).read_text())
    ]


def examples(page: str, words: str) -> list[str]:
    """The text of those that have these words."""
    return [example.text for example in every_example(page) if words in example.text]


def with_novacron() -> dict[str, str]:
    """The environment of a shell in which `. .venv/bin/activate` was typed."""
    path = f"{ROOT / '.venv/bin'}:{os.environ['PATH']}"
    return {**os.environ, "PYTHONPATH": str(ROOT), "PATH": path}


def follow(typed: Iterable[Example], folder: Path) -> str:
    """Type them one after the other in `folder`, and end what they have started. All that they print.

    `folder` gets the tools of the checkout. The ports of pages are fixed, so the shell has a network of its
    own; where none can be had, one runs at a time. No process may be left behind.
    """
    (folder / ".novacron").mkdir()
    (folder / ".novacron/bin").symlink_to(ROOT / ".novacron/bin")
    (folder / "tools").symlink_to(ROOT / "tools")
    with Path(__file__).open() as turn, (folder / ".said").open("w") as said:
        if not _own_network():
            fcntl.flock(turn, fcntl.LOCK_EX)
        shell = subprocess.Popen(
            [*_own_network(), "bash", "-euo", "pipefail"],
            cwd=folder,
            env=with_novacron(),
            stdin=subprocess.PIPE,
            stdout=said,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            text=True,
        )
        left = True
        try:
            for example in (*typed, END):
                _type(example, shell, folder)
            shell.communicate(timeout=60)
        finally:
            try:
                os.killpg(shell.pid, signal.SIGKILL)
            except ProcessLookupError:
                left = False
    assert not left, f"processes are left behind: {(folder / '.said').read_text()}"
    return (folder / ".said").read_text()


def _type(example: Example, shell: subprocess.Popen[str], folder: Path) -> None:
    said, typed = folder / ".said", folder / ".typed"
    before = len(said.read_text())
    typed.write_text(example.text)
    assert shell.stdin
    shell.stdin.write(f". ./{typed.name} < /dev/null\nrm {typed.name}\n")
    shell.stdin.flush()
    wait = partial(until, seconds=180, seen=said.read_text, interval=0.05)
    wait(f"the end of\n{example.text}", lambda: not typed.exists() or shell.poll() is not None)
    assert shell.poll() is None, f"{example.text}fails:\n{said.read_text()}"
    wait(
        f"{example.shown}by\n{example.text}", lambda: example.is_shown(said.read_text()[before:]), seconds=30
    )


@cache
def _own_network() -> tuple[str, ...]:
    """What begins a command that shall have one; nothing where the system gives none."""
    inside = ("sh", "-c", 'ip link set lo up && exec "$@"', "sh")
    command = ("unshare", "--user", "--map-root-user", "--net", *inside)
    try:
        subprocess.run([*command, "true"], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError):
        return ()
    return command
