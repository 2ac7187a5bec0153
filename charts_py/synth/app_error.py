"""The error of the user's app. Unlike `user_app.py`, this module does not load cdk8s."""

from __future__ import annotations

from collections.abc import Iterable

from charts_py.causes.app_sources import Line
from charts_py.contract.finding import Finding, called_from
from charts_py.contract.region import Region
from charts_py.fleet.problem import FleetError, file_problem


class AppError(FleetError):
    """The user's app failed. `region` is None if it failed before any region was built."""

    def __init__(self, problems: Iterable[Finding], region: Region | None) -> None:
        super().__init__(problems)
        self.region = region

    @classmethod
    def at(cls, line: Line, message: str, region: Region | None = None) -> AppError:
        """Return an error about a line of the app."""
        headline, newline, details = message.partition("\n")
        headline += called_from(line.callers)
        if region:
            headline += f" (region {region.path})"

        problem = file_problem(line.file, headline + newline + details, line=line.number, column=1)
        return cls([problem], region)
