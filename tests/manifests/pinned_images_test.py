"""A region with `imagePolicy` passes validation only if all of its container images are pinned by digest."""

import pytest

from tests.repository import Repository

DIGEST = "sha256:" + "a" * 64
FLEET = f"""\
environment: lab
version: 3.7.0
images:
  registry: registry.example
  api: {{digest: "{DIGEST}"}}
  consensus: {{digest: "{DIGEST}"}}
  dwcpNetwork: {{digest: "{DIGEST}"}}
  operator: {{digest: "{DIGEST}"}}
regions:
  - name: lab-1
    provider: aws
    imagePolicy: {{registries: [registry.example/novacron, ghcr.io, quay.io/opstree]}}
    pods: {{imagePullSecrets: [registry]}}
    nodes: {{autoscaler: karpenter, sparePods: 2, groups: [{{name: steady}}]}}
    security: {{certificates: cert-manager, issuer: {{name: ca}}}}
    monitoring: {{prometheus: true}}
    backup: {{enabled: true, bucket: {{name: backups, region: eu-west-1}}}}
    drill: {{}}
    postgresql: {{image: "ghcr.io/cloudnative-pg/postgresql:18.6-minimal-trixie@{DIGEST}"}}
    redis: {{image: "quay.io/opstree/redis:v7.2.16@{DIGEST}"}}
    patches:
      Pooler/novacron-postgresql-pooler:
        spec:
          template:
            spec:
              containers:
                - {{name: pgbouncer, image: "ghcr.io/cloudnative-pg/pgbouncer:1.25.1@{DIGEST}"}}
      RedisCluster/novacron-redis:
        spec: {{redisExporter: {{image: "quay.io/opstree/redis-exporter:v1.44.0@{DIGEST}"}}}}
"""


@pytest.mark.slow
def test_image_policy_accepts_a_region_only_if_all_images_are_pinned(tmp_path):
    repository = Repository(root=tmp_path)
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(FLEET)
    result = repository.novacron("synth")
    assert result.returncode == 0, result.stdout + result.stderr

    repository.change("fleet/lab.yaml", f"redis:v7.2.16@{DIGEST}", "redis:v7.2.16")
    result = repository.novacron("synth")
    assert (result.returncode, "quay.io/opstree/redis:v7.2.16" in result.stdout) == (1, True), result.stdout
