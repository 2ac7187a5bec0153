"""Read from the generated Applications which of them do not follow the branch. No I/O."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from charts_py.contract.repository import application_directories
from charts_py.resources.argocd.deployed import Deployed


class Pin(NamedTuple):
    """Why an Application stays pinned to one commit. If both fields are empty, it receives new commits."""

    override: str = ""
    """The commit of its own override."""
    held_by: tuple[str, ...] = ()
    """The overridden regions in earlier waves."""


class RegionLayer(NamedTuple):
    environment: str
    region: str
    layer: str

    @classmethod
    def of(cls, directory: str) -> RegionLayer:
        return cls(*directory.split("/", 3)[1:])

    @property
    def cluster(self) -> str:
        return f"{self.environment}/{self.region}"

    def __str__(self) -> str:
        return f"{self.layer} in {self.cluster}"


def find_pins(deployed: Deployed) -> dict[str, Pin]:
    """Return the overridden and the held Applications, by the directory that they sync."""
    pins = {}
    for directory, application in deployed.applications.items():
        if application.override:
            pins[directory] = Pin(override=application.override)
        elif application.held_by:
            pins[directory] = Pin(held_by=tuple(sorted(application.held_by)))
    return pins


def directory_among(path: str, directories: Collection[str]) -> str:
    """Return the Application directory that contains a file if it is in `directories`, and otherwise ""."""
    return next((directory for directory in application_directories(path) if directory in directories), "")
