"""Type the commands of the README, in order, in a new clone with empty caches, and compare their output.

This is not a pytest test, because the commands download packages and run pytest themselves.
"""

from __future__ import annotations

import argparse
import os
import pwd
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests import skips
from tests.docs.doc_examples import Example, every_example
from tests.repository import GIT_ENVIRONMENT, SYSTEM_PATH, clone, git

NEEDS_HELM = "--directory examples/helm"
"""Identifies the example that a new computer cannot run. `tests/argocd_repository/guide_test.py` runs it."""

_MARKER = "=== README example"
_USER_SETTINGS = ("VIRTUAL_ENV", "PYTHON", "MAKE", "XDG_", "GOCACHE", "GOMODCACHE", "GOPATH", "GOROOT")


def readme_examples() -> list[Example]:
    return [example for example in every_example("README.md") if NEEDS_HELM not in example.text]


def new_clone(home: Path) -> Path:
    """A Git repository with the files of this checkout, in a directory whose name has a space."""
    directory = home / "my clone"
    clone(directory)
    for command in (("init", "--quiet"), ("add", "."), ("commit", "--quiet", "--message", "Import")):
        git(directory, *command)
    return directory


def type_examples(examples: list[Example], directory: Path, user: pwd.struct_passwd | None) -> list[str]:
    """Run the examples in one shell, and return the output of each that started. Raises if one fails."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(_USER_SETTINGS)}
    environment |= {**GIT_ENVIRONMENT, "HOME": str(directory.parent), "CDK8S_CHECK_UPGRADE": "false"}
    drop_privileges: list[str] = []
    if user:
        environment |= {"PATH": SYSTEM_PATH, "USER": user.pw_name, "LOGNAME": user.pw_name}
        drop_privileges = ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
    script = "".join(f"echo {_MARKER}\n{example.text}" for example in examples)
    outputs: list[str] = []
    start = time.monotonic()
    with subprocess.Popen(
        [*drop_privileges, "bash", "-eo", "pipefail", "-c", script],
        cwd=directory,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as shell:
        assert shell.stdout
        for line in shell.stdout:
            if line.strip() == _MARKER:
                print(f"\n[{time.monotonic() - start:.0f} s] $ {examples[len(outputs)].text}", flush=True)
                outputs.append("")
            else:
                print(line, end="", flush=True)
                outputs[-1] += line
    if shell.returncode:
        raise SystemExit(f"error: the last README example above failed with exit code {shell.returncode}")
    return outputs


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.readme", description=__doc__, epilog="example: python -m tests.readme"
    )
    parser.add_argument("--skip", metavar="COMMAND", help="omit the example that is exactly this command")
    options = parser.parse_args()
    skips.claim_log()  # An ordinary user must skip some tests. The suite `quick-tests` runs them as root.
    examples = [example for example in readme_examples() if example.text.strip() != options.skip]
    # Root becomes an ordinary user, as most readers are.
    user = pwd.getpwnam("nobody") if os.geteuid() == 0 else None
    home = Path(tempfile.mkdtemp(prefix="novacron-readme-"))
    try:
        directory = new_clone(home)
        if user:
            subprocess.run(["chown", "-R", f"{user.pw_uid}:{user.pw_gid}", home], check=True)
        outputs = type_examples(examples, directory, user)
    finally:
        # Go's module cache is read-only.
        subprocess.run(["chmod", "-R", "u+w", home], check=False)
        shutil.rmtree(home)
    different = [
        each for each, output in zip(examples, outputs, strict=True) if not each.matches_output(output)
    ]
    for example in different:
        print(f"error: the README shows other output for\n{example.text}expected:\n{example.shown}")
    print(f"README: {len(examples) - len(different)} passed, {len(different)} failed")
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main())
