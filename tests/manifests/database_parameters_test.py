"""NovaCron's predictions about database parameters agree with real servers.

The tests use Debian's servers. For other versions, set NOVACRON_TEST_POSTGRESQL and NOVACRON_TEST_REDIS to
the directories of their programs.
"""

import os
import shutil
from pathlib import Path

import pytest

from charts_py.fleet.databases import postgresql, redis
from charts_py.fleet.databases.catalog import load_catalog
from tools.database_servers import postgresql_server, redis_server
from tools.generate_database_parameters import postgresql_parameters

pytestmark = pytest.mark.slow

NUMBERS = [
    *(
        "0",
        "1",
        "-1",
        "-2",
        "+100",
        "100",
        "0100",
        "089",
        "0x80",
        "1.5",
        ".5",
        "1e3",
        "1e999",
        "1_000",
        "1,5",
    ),
    *("99999999999", "4GB", "4 GB", "4gb", "4Gi", "4G", "1.5GB", "64kB", "64KB", "1B", "9TB", "25%", "101%"),
    *("30s", "5min", "5m", "2h", "1d", "500us", "30sec", "on"),
]
WORDS = ["on", "OFF", "o", "of", "t", "true", "YES", "no", "1", "2", "enabled", "debug", "local", "ddl"]
POSTGRESQL_VALUES = {
    "work_mem shared_buffers max_wal_size max_connections random_page_cost statement_timeout": [*NUMBERS, ""],
    "checkpoint_timeout vacuum_cost_delay pg_stat_statements.max auto_explain.log_min_duration": NUMBERS,
    "jit synchronous_commit log_statement log_min_messages huge_pages log_line_prefix": [*WORDS, ""],
    "work_men Work_Mem block_size wal_keep_segments transaction_timeout pg_stat_statements.maks": ["1000"],
}
REDIS_VALUES = {
    "maxmemory maxmemory-clients repl-backlog-size timeout maxclients active-expire-effort": NUMBERS,
    "appendonly appendfsync loglevel": [*WORDS, '"no"', '"no', "no no", '""'],
    "maxmemory-policy": ["allkeys-lfu", "ALLKEYS-LRU", "lru"],
    "save": ['""', "3600 1", "3600 1 300 100", "3600", "0 1", "no", "1h 1"],
    "client-output-buffer-limit": ["pubsub 32mb 8mb 60", "pubsub 32Mi 8Mi 60", "master 0 0 0", "normal 0 0"],
    "notify-keyspace-events": ["Ex", "KEA", '""', "yes"],
    "shutdown-on-sigterm": ["nosave now", "later"],
    "latency-tracking-info-percentiles": ["50 99.9", "101", "p99", '""'],
    "oom-score-adj-values": ["0 200 -800", "0 200", "0 200 3000"],
    "rename-command": ['FLUSHALL ""', "'' FLUSHALL"],
    "syslog-ident": ["a", "a b", '"a b"'],
    "hash-max-ziplist-entries list-max-ziplist-entries key-load-delay": ["128"],
}


@pytest.fixture(scope="module")
def postgres():
    programs = os.environ.get("NOVACRON_TEST_POSTGRESQL") or max(Path("/usr/lib/postgresql").glob("*/bin"))
    with postgresql_server(Path(programs)) as server:
        yield server


@pytest.fixture(scope="module")
def cache():
    # The redis-server on PATH can be the stand-in for Argo CD's cache, which has no redis-cli.
    programs = os.environ.get("NOVACRON_TEST_REDIS") or Path(shutil.which("redis-cli")).parent
    with redis_server(Path(programs)) as server:
        yield server


@pytest.mark.needs("pg_ctlcluster")
def test_postgresql_accepts_exactly_the_values_without_a_warning(postgres):
    catalog = load_catalog("PostgreSQL", postgres.version)
    for names, values in POSTGRESQL_VALUES.items():
        for name in names.split():
            predicted = [value for value in values if not postgresql.rejection(catalog, name, value)]
            assert predicted == postgres.accepted(name, values), name


@pytest.mark.needs("pg_ctlcluster")
def test_postgresql_has_the_recorded_types_units_and_restarts(postgres):
    recorded = load_catalog("PostgreSQL", postgres.version).parameters
    actual = postgresql_parameters(postgres)
    # A minor release occasionally adds a parameter, and Debian adds one of its own.
    assert len(recorded.keys() ^ actual.keys()) <= 5
    for name in recorded.keys() & actual.keys():
        for field in ("type", "unit", "restart"):
            assert getattr(recorded[name], field) == getattr(actual[name], field), name


@pytest.mark.needs("redis-cli")
def test_redis_accepts_exactly_the_values_without_a_warning(cache):
    catalog = load_catalog("Redis", cache.version)
    for names, values in REDIS_VALUES.items():
        for name in names.split():
            predicted = [value for value in values if not redis.rejection(catalog, name, value)]
            assert predicted == [value for value in values if not cache.error(name, value)], name


@pytest.mark.needs("redis-cli")
def test_no_default_of_redis_gets_a_warning(cache):
    catalog = load_catalog("Redis", cache.version)
    lines = cache.query("CONFIG GET *").splitlines()
    assert "maxmemory" in lines
    for name, value in zip(lines[::2], lines[1::2], strict=True):
        assert redis.rejection(catalog, name, f'"{value}"') is None, name


@pytest.mark.needs("redis-cli")
@pytest.mark.parametrize("name", ["maxmemory-samples", "maxmemory-sample", "set-max-listpack-entries"])
def test_redis_knows_exactly_the_names_without_a_warning(cache, name):
    message = redis.rejection(load_catalog("Redis", cache.version), name, "5")
    assert bool(message) == ("Unknown option" in cache.query(f"CONFIG SET {name} 5"))
