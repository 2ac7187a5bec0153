"""The supported CPU architectures, and their names in Debian, Linux, Python wheels and Go."""

from __future__ import annotations

import platform
from dataclasses import dataclass
from typing import Final

PYTHON: Final = "3.13"
"""The version of Debian's Python, which the images use."""


@dataclass(frozen=True, kw_only=True)
class Architecture:
    name: str
    """The name that Debian, Go and container images use."""
    machine: str
    """The name that Linux uses (`uname -m`)."""
    loader: str
    """The path of the dynamic loader in the image."""

    @property
    def library_dir(self) -> str:
        return f"usr/lib/{self.machine}-linux-gnu"

    @property
    def wheel_platform(self) -> str:
        """The platform tag of wheels that are compatible with the images' C library."""
        return f"{self.machine}-manylinux_2_40"


ARCHITECTURES: Final = {
    each.name: each
    for each in (
        Architecture(name="amd64", machine="x86_64", loader="usr/lib64/ld-linux-x86-64.so.2"),
        Architecture(name="arm64", machine="aarch64", loader="usr/lib/ld-linux-aarch64.so.1"),
    )
}


def native() -> Architecture | None:
    """Return this computer's architecture, or None if images are not built for it."""
    return next((each for each in ARCHITECTURES.values() if each.machine == platform.machine()), None)
