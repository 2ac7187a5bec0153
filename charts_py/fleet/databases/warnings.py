"""Warn about the parameters in `postgresql.configuration` and `redis.configuration`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from charts_py.contract.region import Region
from charts_py.fleet.check import FleetSource
from charts_py.fleet.databases import cloudnative_pg, redis
from charts_py.fleet.databases.catalog import Mistake
from charts_py.fleet.merge import setting_path
from charts_py.fleet.problem import Problem


def database_warnings(sources: Iterable[FleetSource]) -> list[Problem]:
    """Return each warning once, even if several regions inherit the parameter."""
    problems: list[Problem] = []
    for file in sources:
        for region in file.environment.regions:
            if region.postgresql and region.postgresql.configuration:
                problems += _located(file, region, "postgresql", cloudnative_pg.mistakes(region.postgresql))
            if region.redis and region.redis.configuration:
                problems += _located(file, region, "redis", redis.mistakes(region.redis))
    return list(dict.fromkeys(problems))


def _located(file: FleetSource, region: Region, key: str, mistakes: Iterable[Mistake]) -> Iterator[Problem]:
    for mistake in mistakes:
        path = setting_path(file.root, region.position, (key, "configuration", mistake.name))
        yield file.problem(path, mistake.message)
