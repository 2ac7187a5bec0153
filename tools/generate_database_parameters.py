"""Record the parameters of real PostgreSQL or Redis servers in `charts_py/fleet/databases/`.

Install every version to record, and pass the directories of their programs, oldest first:

    micromamba create -c conda-forge -p /tmp/postgresql-18 postgresql=18
    python -m tools.generate_database_parameters PostgreSQL /tmp/postgresql-*/bin
"""

from __future__ import annotations

import argparse
import json
import re
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Final, get_args

from charts_py.fleet.databases.catalog import Parameter, Server, catalog_file
from tools.database_servers import PostgresqlServer, RedisServer, postgresql_server, redis_server

_UNLISTED_VALUES: Final = (
    "on",
    "off",
    "true",
    "false",
    "yes",
    "no",
    "1",
    "0",
    "debug",
    "info",
    "fatal",
    "panic",
    "archive",
    "hot_standby",
)
_BUILD_VALUES: Final = {
    "default_toast_compression": ["pglz", "lz4"],
    "file_copy_method": ["copy", "clone"],
    "wal_compression": ["pglz", "lz4", "zstd", "on", "off"],
}
"""The images contain Debian packages, which have features that some builds of conda-forge lack."""
_FILE_ONLY_DIRECTIVES: Final = (
    "loadmodule",
    "rename-command",
    "list-max-ziplist-entries",
    "list-max-ziplist-value",
    "lua-replicate-commands",
    "io-threads-do-reads",
)
"""Redis accepts these in `redis.conf`, even if CONFIG GET does not know them."""
_NUMBER_TYPES: Final = {
    "an integer": "integer",
    "a memory value": "size",
    "or percent value": "size or percent",
}


def postgresql_parameters(server: PostgresqlServer) -> dict[str, Parameter]:
    parameters = {}
    for row in json.loads(server.query("SELECT json_agg(pg_settings) FROM pg_settings")):
        name = row["name"].lower()
        if row["context"] == "internal":
            parameters[name] = Parameter(type="internal")
            continue

        values = _BUILD_VALUES.get(name, row["enumvals"]) if row["enumvals"] else []
        unlisted = [value for value in _UNLISTED_VALUES if value not in values]
        restart = row["context"] == "postmaster"
        parameters[name] = Parameter(
            type=row["vartype"],
            unit=row["unit"] or "",
            range=[json.loads(row[key]) for key in ("min_val", "max_val") if row[key]],
            values=values,
            aliases=server.accepted(name, unlisted) if values else (),
            restart=restart,
            # The default of a string can be a path that depends on the build.
            default=row["boot_val"] if restart and row["vartype"] != "string" else None,
        )
    return parameters


def redis_parameters(server: RedisServer) -> dict[str, Parameter]:
    # CONFIG GET returns a hidden directive only for its exact name, so ask for every word in the program.
    program = (server.programs / "redis-server").read_bytes()
    words = b" ".join(set(re.findall(rb"[a-z][a-z0-9-]{5,60}", program))).decode()
    names = server.query(f"CONFIG GET * {words}").splitlines()[::2]

    parameters = {name: Parameter(type="any") for name in _FILE_ONLY_DIRECTIVES}
    return parameters | {name: _redis_parameter(server, name) for name in names}


def _redis_parameter(server: RedisServer, name: str) -> Parameter:
    """Redis has no catalog of types, but its error messages describe them."""
    message = server.error(name, "?")
    if "'yes' or 'no'" in message:
        return Parameter(type="bool")
    if "event class character" in message:
        return Parameter(type="letters", values=list(message.split("'")[1]))
    for ending, number_type in _NUMBER_TYPES.items():
        if message.endswith(ending):
            return Parameter(type=number_type, range=_redis_range(server, name))

    takes_one = "wrong number of arguments" in server.error(name, "? ?")
    if listed := message.partition("one of the following: ")[2]:
        return Parameter(type="enum" if takes_one else "flags", values=listed.split(", "))
    return Parameter(type="string" if takes_one else "any")


def _redis_range(server: RedisServer, name: str) -> list[int]:
    for extreme in (-(2**63), 2**63 - 1, 0, 2**64 - 1):
        if match := re.search(r"between (-?\d+) and (\d+)", server.error(name, str(extreme))):
            return [int(match[1]), int(match[2])]
    return []


def render(by_version: Mapping[str, Mapping[str, Parameter]]) -> str:
    """Return one line for each definition. It lists its versions only if some version lacks it."""
    definitions = defaultdict(list)
    for version, parameters in by_version.items():
        for name, parameter in parameters.items():
            fields = {key: value for key, value in asdict(parameter).items() if value}
            definitions[json.dumps({"name": name, **fields})].append(version)

    rows: list[object] = [list(by_version)]
    for definition, versions in sorted(definitions.items()):
        rows.append(json.loads(definition) | ({} if versions == rows[0] else {"versions": versions}))
    return "".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("server", choices=get_args(Server))
    parser.add_argument("directories", nargs="+", type=Path)
    arguments = parser.parse_args()

    by_version = {}
    for programs in map(Path.resolve, arguments.directories):
        if arguments.server == "Redis":
            with redis_server(programs) as redis:
                by_version[redis.version] = redis_parameters(redis)
        else:
            with postgresql_server(programs) as postgresql:
                by_version[postgresql.version] = postgresql_parameters(postgresql)
    catalog_file(arguments.server).write_text(render(by_version), encoding="utf-8")


if __name__ == "__main__":
    main()
