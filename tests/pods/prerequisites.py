"""Check the system requirements for running nodes, other than the tools that `tools/build.py` builds.

The Makefile runs `python -m tests.pods.prerequisites` first, because building those tools takes a while.
"""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

from tests.harness.toolchain import MissingToolError

CNI_DIRS = ("/usr/lib/cni", "/opt/cni/bin", "/usr/libexec/cni")
"""The directories where Linux distributions install CNI plugins."""

CNI_PLUGINS = ("bridge", "host-local", "loopback", "portmap")

COMMANDS = {
    "conntrack": "conntrack",
    "git": "git",
    "ip": "iproute2",
    "ipset": "ipset",
    "iptables": "iptables",
    "mount": "mount",
    "nsenter": "util-linux",
    "unshare": "util-linux",
}
"""The Debian package that provides each required command."""

_PATH = os.pathsep.join((os.environ.get("PATH", ""), "/usr/sbin", "/sbin"))


def check() -> None:
    """Check that the user is root and that all required packages are installed.

    Raises:
        MissingToolError: A requirement is not met. The message includes the command that installs missing
            packages.
    """
    if os.geteuid():
        raise MissingToolError(
            "starting nodes requires root; run the make target with sudo. `make e2e-pods` can also use an "
            "existing cluster: set KUBECONFIG"
        )
    packages = {package for command, package in COMMANDS.items() if not shutil.which(command, path=_PATH)}
    if find_cni_dir() is None:
        packages.add("containernetworking-plugins")
    if packages:
        raise MissingToolError(
            f"missing packages: {', '.join(sorted(packages))}; on Debian and Ubuntu, run `apt-get install "
            f"{' '.join(sorted(packages))}`"
        )


def find_cni_dir() -> Path | None:
    """Return the directory that contains all required CNI plugins, or None."""
    for directory in map(Path, CNI_DIRS):
        if all((directory / plugin).is_file() for plugin in CNI_PLUGINS):
            return directory
    return None


if __name__ == "__main__":
    try:
        check()
    except MissingToolError as error:
        sys.exit(f"error: {error}")
