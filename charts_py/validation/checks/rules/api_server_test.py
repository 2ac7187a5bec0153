import pytest

IMAGE = "imageName: 'ghcr.io/cloudnative-pg/postgresql:17.6-minimal-trixie'"


@pytest.mark.parametrize(
    ("parameter", "spec", "is_reported"),
    [
        ("shared_buffers: 2GB", "resources: {requests: {memory: 1Gi}}", True),
        ("shared_buffers: 2GB", "resources: {requests: {memory: 3e9}}", False),
        ("shared_buffers: 2GB", "resources: {requests: {memory: 1Gi}, limits: {hugepages-2Mi: 2Gi}}", False),
        ("shared_buffers: 2GB", "resources: {requests: {memory: 1Gi}, limits: {hugepages-2Mi: 2GB}}", False),
        ("shared_buffers: 2GB", "", False),
        ("wal_log_hints: 'off'", "instances: 3", True),
        ("wal_log_hints: 'off'", "instances: 1", False),
        ("work_men: 4MB", IMAGE, True),
        ("work_men: 4MB", "", False),
        ("pgaudit.log: ddl", IMAGE, True),
    ],
)
def test_own_postgresql_cluster_is_reported_only_if_it_certainly_fails(
    baseline, parameter, spec, is_reported
):
    baseline.add(
        "{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {name: own, namespace: novacron},"
        f" spec: {{postgresql: {{parameters: {{{parameter}}}}}, {spec}}}}}"
    )
    fields = [field for _, field in baseline.locations("postgresql-parameter-invalid")]
    assert fields == [f"spec.postgresql.parameters.{parameter.partition(':')[0]}"] * is_reported
