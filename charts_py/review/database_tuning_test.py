import pytest

from charts_py.fleet.check import check_document
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.resources import redis
from charts_py.resources.postgresql import postgresql
from charts_py.review.model import CONTROLLER_RESTART, REDIS
from tests.fakes.reviewed_change import manifest, verdicts

FLEET = """
environment: lab
version: 3.7.0
defaults:
  security: {certificates: cert-manager, issuer: {name: ca}}
  %s: {configuration: {%s}}
regions: [{name: one}]
"""
RELOAD = "PostgreSQL reloads the changed parameters while it runs"
RESTART = f"{CONTROLLER_RESTART} to apply"


def generated(server, configuration):
    source = check_document(read_yaml((FLEET % (server, configuration)).encode(), "lab.yaml"), "lab")
    (region,) = source.environment.regions
    return [*postgresql.manifests(region), *redis.manifests(region)]


@pytest.mark.parametrize(
    ("old", "new", "detail"),
    [
        ("", "shared_buffers: 6GB, work_mem: 1MB", f"{RESTART} shared_buffers"),
        ("", "work_mem: 1MB, app.tenant: a", RELOAD),
        ("shared_buffers: 4GB", "Shared_Buffers: 4096MB", RELOAD),
        ("", "max_worker_processes: 32, max_wal_senders: 10", RELOAD),
        ("", "max_worker_processes: 8", f"{RESTART} max_worker_processes"),
        ("max_wal_senders: 20", "", f"{RESTART} max_wal_senders"),
        ("", "pg_stat_statements.track: all", f"{RESTART} shared_preload_libraries"),
        ("pg_stat_statements.track: top", "pg_stat_statements.track: all", RELOAD),
        ("pg_stat_statements.max: 500", "pg_stat_statements.max: 900", f"{RESTART} pg_stat_statements.max"),
        (
            "pgaudit.log: ddl",
            "pgaudit.log: all",
            "the pods restart only if an extension requires that for pgaudit.log",
        ),
        ("", "shared_buffers: 4Gi", "PostgreSQL 18 rejects shared_buffers"),
    ],
)
def test_postgresql_restarts_only_for_a_new_value_that_it_reads_at_startup(old, new, detail):
    (verdict,) = verdicts(generated("postgresql", old), generated("postgresql", new))
    assert (verdict.detail, verdict.controller_restarts) == (detail, detail.startswith(RESTART))


def test_redis_directive_restarts_the_pods():
    result = verdicts(generated("redis", ""), generated("redis", "maxmemory-policy: allkeys-lfu"))
    assert [each.object.kind for each in result if each.controller_restarts] == ["RedisCluster"]


def test_annotation_that_the_redis_operator_ignores_restarts_nothing():
    body = "spec: {kubernetesConfig: {ignoreAnnotations: [team]}}"
    (verdict,) = verdicts(*([manifest(REDIS, "cache", body, annotations={"team": team})] for team in "ab"))
    assert verdict.detail == ""
