"""Read the recorded parameters of a database server."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Literal

from charts_py.contract.image_reference import Image
from charts_py.contract.version_order import version_numbers
from charts_py.fleet.suggestions import closest_match

Server = Literal["PostgreSQL", "Redis"]


@dataclass(frozen=True, kw_only=True)
class Parameter:
    type: str
    unit: str = ""
    """The unit of `range`, and of a number that has none, such as `8kB`."""
    range: Sequence[float] = ()
    values: Sequence[str] = ()
    aliases: Sequence[str] = ()
    """Values that the server accepts but does not list."""
    restart: bool = False
    """Whether PostgreSQL reads the parameter only when it starts."""
    default: str | None = None
    """Recorded only if `restart` is set."""


@dataclass(frozen=True, kw_only=True)
class Mistake:
    name: str
    message: str
    is_fatal: bool
    """Whether the server or its operator certainly refuses the parameter."""


@dataclass(frozen=True, kw_only=True)
class Catalog:
    title: str
    """The server and its version, as the subject of a message."""
    parameters: Mapping[str, Parameter]
    is_exact: bool
    """Whether the parameters were recorded from the requested version."""

    def describes(self, image: str, default_image: str) -> bool:
        """Return whether `image` runs the recorded server. A fork has another name, and more parameters."""
        return self.is_exact and Image.parse(image).program == Image.parse(default_image).program

    def unknown_name(self, name: str) -> str:
        nearest = closest_match(name, self.parameters)
        fix = f"did you mean {nearest}?" if nearest else "correct the name or remove it"
        return f"{self.title} has no such parameter; {fix}"

    def rejected_value(self, expected: str) -> str:
        return f"{self.title} rejects this value; use {expected}"


def catalog_file(server: Server) -> Path:
    """Return the file whose first line lists the versions, and whose other lines are the parameters."""
    return Path(__file__).with_name(f"{server.lower()}.jsonl")


@cache
def load_catalog(server: Server, tag: str) -> Catalog:
    """Return the parameters for an image tag, or those of the closest version that is recorded."""
    versions, *rows = map(json.loads, catalog_file(server).read_text(encoding="utf-8").splitlines())
    wanted = version_numbers(tag)

    # A later version has nearly all parameters of an earlier one, so it causes the fewest false warnings.
    version, is_exact = versions[-1], False
    for candidate in versions:
        numbers = version_numbers(candidate)
        if wanted and numbers >= wanted[: len(numbers)]:
            version, is_exact = candidate, numbers == wanted[: len(numbers)]
            break

    parameters = {}
    for row in rows:
        name = row.pop("name")
        if version in row.pop("versions", versions):
            parameters[name] = Parameter(**row)
    note = "" if is_exact else " (the closest version that NovaCron knows)"
    return Catalog(title=f"{server} {version}{note}", parameters=parameters, is_exact=is_exact)
