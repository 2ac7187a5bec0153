"""Run `novacron` inside the test process, so that Python and Node.js start only once for all runs."""

import contextlib
import io
import subprocess

from charts_py.cli import main
from tests.repository import Repository


def novacron(repository: Repository, *argv: str) -> subprocess.CompletedProcess[str]:
    stdout, stderr = io.StringIO(), io.StringIO()
    with (
        contextlib.chdir(repository.root),
        contextlib.redirect_stdout(stdout),
        contextlib.redirect_stderr(stderr),
    ):
        code = main(argv)
    return subprocess.CompletedProcess(argv, code, stdout.getvalue(), stderr.getvalue())


def novacron_output(repository: Repository, *argv: str, code: int = 0) -> str:
    """Run the command, assert that it exits with `code`, and return its standard output."""
    result = novacron(repository, *argv)
    assert result.returncode == code, result.stdout + result.stderr
    return result.stdout
