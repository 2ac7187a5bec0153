import pytest

from charts_py.contract import third_party
from charts_py.contract.image_reference import Image
from charts_py.fleet.check import check_document
from charts_py.fleet.databases.catalog import load_catalog
from charts_py.fleet.databases.problems import database_errors, database_warnings
from charts_py.fleet.yaml_reader import read_yaml

FLEET = """\
environment: lab
version: 3.6.0
defaults:
  security: {certificates: cert-manager, issuer: {name: ca}}
  %s:
    configuration: {%s}
regions:
  - {name: a}
  - {name: b, %s}
"""


def sources(server, configuration, region=""):
    text = FLEET % (server, configuration, region)
    return [check_document(read_yaml(text.encode(), "lab.yaml"), "lab")]


def problems(*arguments):
    return database_errors(sources(*arguments)) + database_warnings(sources(*arguments))


@pytest.mark.parametrize(
    ("server", "wrong", "message", "right"),
    [
        ("postgresql", "shared_buffers: 4Gi", "such as 4GB", "shared_buffers: 4GB"),
        ("postgresql", "work_men: 4MB", "did you mean work_mem?", "Work_Mem: 4MB"),
        ("postgresql", "max_connections: 0", "from 1 to 262143", "max_connections: 1000"),
        ("postgresql", "wal_compression: gzip", "one of pglz, lz4", "wal_compression: lz4"),
        ("postgresql", "shared_buffers: 17GB", "request of 16Gi", "shared_buffers: 8GB"),
        ("postgresql", "shared_buffers: 524288", "add a unit", "shared_buffers: 4096MB"),
        ("postgresql", "work_mem: 16GB", "limit of 16Gi", "max_wal_size: 32GB"),
        ("postgresql", "effective_cache_size: 48GB", "overestimates", "effective_cache_size: 16GB"),
        ("postgresql", "wal_level: minimal", "use logical or replica", "wal_level: replica"),
        ("postgresql", "wal_log_hints: 'off'", "CloudNativePG rejects", "wal_log_hints: 'on'"),
        ("postgresql", "min_wal_size: 1GB", "below max_wal_size", "min_wal_size: 1GB, max_wal_size: 4GB"),
        ("postgresql", "pg_stat_statements.trak: all", ".track?", "pg_stat_statements.track: all"),
        ("postgresql", "pg_stat_statement.max: 500", "pg_stat_statements.max?", "hnsw.ef_search: 500"),
        ("postgresql", "pgaudit.log: ddl", "a standard image", "audit.log: ddl"),
        ("redis", "maxmemory: 4Gi", "such as 4gb", "maxmemory: 4gb"),
        ("redis", "maxmemory: 16gb", "limit of 10Gi", "maxmemory: 8gb"),
        ("redis", "maxmemory: 0", "limit of 10Gi", "maxmemory-clients: 0"),
        ("redis", "max-memory: 1gb", "did you mean maxmemory?", "loadmodule: /bloom.so, bf-error-rate: 1"),
        ("redis", "appendonly: 'on'", '"yes" or "no"', "appendonly: 'yes'"),
        ("redis", "save: 'no'", "pairs of seconds", "save: ''"),
    ],
)
def test_inherited_mistake_is_reported_once_with_its_line_and_fix(server, wrong, message, right):
    (problem,) = problems(server, wrong)
    assert problem.location.line == 6
    assert message in problem.message
    assert problems(server, right) == []


def test_mistake_in_a_region_is_reported_at_the_region():
    (problem,) = problems("redis", "hz: 10", "redis: {configuration: {hz: fast}}")
    assert problem.location.line == 9


def test_each_region_is_checked_against_its_own_memory_and_version():
    (problem,) = problems("redis", "maxmemory: 8gb", "redis: {resources: {requests: {cpu: 1, memory: 2Gi}}}")
    assert "limit of 2Gi" in problem.message
    (problem,) = problems("postgresql", "io_workers: 4", "postgresql: {image: example.com/postgresql:17.6}")
    assert "PostgreSQL 17 has no such parameter" in problem.message


@pytest.mark.parametrize(
    ("server", "image"), [("PostgreSQL", third_party.POSTGRESQL), ("Redis", third_party.REDIS)]
)
def test_default_image_is_recorded_and_an_unknown_version_is_marked(server, image):
    title = load_catalog(server, Image.parse(image).tag).title
    assert "closest" not in title, "run tools/generate_database_parameters.py with the new version"
    assert "closest" in load_catalog(server, "99.1").title


@pytest.mark.parametrize(
    ("server", "configuration", "image", "is_error"),
    [
        ("postgresql", "shared_buffers: 4Gi", "mirror.example/postgresql:17.6", True),
        ("postgresql", "work_men: 4MB", "example.com/postgresql:99.1", False),
        ("postgresql", "work_men: 4MB", "example.com/fork:17.6", False),
        ("postgresql", "wal_level: minimal", "example.com/fork:99.1", True),
        ("postgresql", "shared_buffers: 17GB", third_party.POSTGRESQL, True),
        ("postgresql", "pgaudit.log: ddl", third_party.POSTGRESQL, True),
        ("postgresql", "effective_cache_size: 48GB", third_party.POSTGRESQL, False),
        ("redis", "maxmemory: 4Gi", third_party.REDIS, True),
        ("redis", "max-memory: 1gb", "example.com/valkey:7.2.1", False),
        ("redis", "maxmemory: 16gb", third_party.REDIS, False),
    ],
)
def test_mistake_is_an_error_only_if_the_database_certainly_fails(server, configuration, image, is_error):
    files = sources(server, "", f"{server}: {{image: '{image}', configuration: {{{configuration}}}}}")
    assert (len(database_errors(files)), len(database_warnings(files))) == (is_error, not is_error)
