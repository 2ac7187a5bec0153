"""What a node needs of the machine beside the built tools.

`python -m tests.pods.prerequisites` looks before anything is built, which takes a while.
"""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

from tests.harness.toolchain import MissingToolError

CNI_DIRS = ("/usr/lib/cni", "/opt/cni/bin", "/usr/libexec/cni")
"""Where distributions put the plugins that give pods a network."""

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
"""Command -> the Debian package that brings it."""

_PATH = os.pathsep.join((os.environ.get("PATH", ""), "/usr/sbin", "/sbin"))


def check() -> None:
    """MissingToolError with the one command that installs what is missing, or for someone who isn't root."""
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
    """The folder with every network plugin that a node uses, or None."""
    for directory in map(Path, CNI_DIRS):
        if all((directory / plugin).is_file() for plugin in CNI_PLUGINS):
            return directory
    return None


if __name__ == "__main__":
    try:
        check()
    except MissingToolError as error:
        sys.exit(f"error: {error}")
