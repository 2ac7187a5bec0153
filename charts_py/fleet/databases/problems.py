"""Report mistakes in the parameters in `postgresql.configuration` and `redis.configuration`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.fleet.check import FleetSource
from charts_py.fleet.databases import cloudnative_pg, redis
from charts_py.fleet.databases.catalog import Mistake
from charts_py.fleet.merge import setting_path


def database_errors(sources: Iterable[FleetSource]) -> list[Finding]:
    """Return the parameters with which a database cannot start."""
    return _problems(sources, fatal=True)


def database_warnings(sources: Iterable[FleetSource]) -> list[Finding]:
    return _problems(sources, fatal=False)


def _problems(sources: Iterable[FleetSource], *, fatal: bool) -> list[Finding]:
    """Return each problem once, even if several regions inherit the parameter."""
    problems: list[Finding] = []
    for file in sources:
        for region in file.environment.regions:
            for key, mistake in _mistakes(region):
                if mistake.is_fatal == fatal:
                    path = setting_path(file.root, region.position, (key, "configuration", mistake.name))
                    problems.append(file.problem(path, mistake.message))
    return list(dict.fromkeys(problems))


def _mistakes(region: Region) -> Iterator[tuple[str, Mistake]]:
    if region.postgresql and region.postgresql.configuration:
        server = cloudnative_pg.Server(
            parameters=region.postgresql.configuration,
            image=region.postgresql.image,
            resources=region.postgresql.resources.manifest(),
            section="postgresql",
        )
        yield from (("postgresql", each) for each in cloudnative_pg.mistakes(server))
    if region.redis and region.redis.configuration:
        yield from (("redis", each) for each in redis.mistakes(region.redis))
