"""A user's shell in the fleet repository, for the commands of the guides."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.harness.kubectl import run
from tests.harness.toolchain import BINARIES
from tests.platform.fleet import REGION, Fleet
from tests.platform.platform import TIMEOUT_SECONDS


@dataclass(frozen=True, kw_only=True)
class Terminal:
    """`programs` is the directory with `novacron`, and `variables` must include KUBECONFIG."""

    fleet: Fleet
    home: Path
    variables: Mapping[str, str]
    programs: Path = Path(sys.executable).parent

    def __call__(self, script: str, typed: str = "") -> str:
        """Run commands, and return their output, which also goes to `logs/terminal.log` in `home`."""
        (self.home / "logs").mkdir(exist_ok=True)
        log = shlex.quote(str(self.home / "logs" / "terminal.log"))
        path = os.pathsep.join([str(self.programs), str(BINARIES), os.environ["PATH"]])
        return run(
            ["bash", "-euo", "pipefail", "-c", f"(\n{script}\n) 2>&1 | tee -a {log}"],
            stdin=typed,
            environment={"PATH": path, "HOME": str(self.home), "CLUSTER": REGION, **self.variables},
            cwd=self.fleet.root,
            seconds=TIMEOUT_SECONDS,
        )
