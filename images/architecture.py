"""How Debian, Python's wheels and Go call the processors that images are built for."""

from __future__ import annotations

import platform
from dataclasses import dataclass
from typing import Final

PYTHON: Final = "3.13"
"""Debian's Python, which the images run."""


@dataclass(frozen=True, kw_only=True)
class Architecture:
    name: str
    """As Debian, Go and container images call it."""
    machine: str
    """As Linux calls it."""
    loader: str
    """The program in the image that starts all others."""

    @property
    def library_dir(self) -> str:
        return f"usr/lib/{self.machine}-linux-gnu"

    @property
    def wheel_platform(self) -> str:
        """The platform whose wheels run on the images' C library."""
        return f"{self.machine}-manylinux_2_40"


ARCHITECTURES: Final = {
    each.name: each
    for each in (
        Architecture(name="amd64", machine="x86_64", loader="usr/lib64/ld-linux-x86-64.so.2"),
        Architecture(name="arm64", machine="aarch64", loader="usr/lib/ld-linux-aarch64.so.1"),
    )
}


def native() -> Architecture | None:
    """That of this machine; None for one that no image is built for."""
    return next((each for each in ARCHITECTURES.values() if each.machine == platform.machine()), None)
