"""`novacron` inside the process of the tests, where Python and Node start once for all runs."""

import contextlib
import io
import subprocess

from charts_py.cli import main
from tests.repository import Repository


def novacron(repository: Repository, *words: str) -> subprocess.CompletedProcess[str]:
    said, problems = io.StringIO(), io.StringIO()
    with (
        contextlib.chdir(repository.root),
        contextlib.redirect_stdout(said),
        contextlib.redirect_stderr(problems),
    ):
        code = main(words)
    return subprocess.CompletedProcess(words, code, said.getvalue(), problems.getvalue())


def ended(repository: Repository, *words: str, code: int = 0) -> str:
    """What a run says that ends with `code`."""
    done = novacron(repository, *words)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout
