"""`novacron synth` warns about the minimum age of a replica store, as its manifests configure it."""

import json

import pytest

from tests.in_process_cli import novacron_output
from tests.repository import Repository

FULL_COPIES = "retains 1440 full copies"
HOSTS = "hosts: [{name: kvm-1.example}]"
DAY = "history: {minAgeHours: 24}"
CLAIM = (
    "{metadata: {name: data}, "
    "spec: {accessModes: [ReadWriteOnce], storageClassName: xfs, resources: {requests: {storage: 1Ti}}}}"
)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("store: {}", []),
        (f"store: {{{HOSTS}}}", []),
        (f"store: {{{HOSTS}, {DAY}}}", []),
        (f"store: {{{HOSTS}, {DAY}, fileSystem: xfs}}", [FULL_COPIES]),
        (
            f"store: {{{HOSTS}, {DAY}, fileSystem: xfs}}, existing: {{StorageClass.storage.k8s.io xfs: us}}, "
            f"patches: {{StatefulSet/novacron-dwcp-store: {{spec: {{volumeClaimTemplates: [{CLAIM}]}}}}}}",
            [],
        ),
    ],
)
def test_warning_follows_the_generated_store(tmp_path, settings, expected):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(
        "environment: lab\nversion: 3.7.0\nregions:\n"
        f"  - {{name: one, network: {{dwcpEndpoint: 'dwcp.one.example:8888'}}, {settings}}}\n"
    )
    output = novacron_output(Repository(root=tmp_path), "synth", "--json")
    warnings = [
        warning for warning in json.loads(output)["warnings"] if warning.startswith("fleet/lab.yaml:4")
    ]
    assert [FULL_COPIES for warning in warnings if FULL_COPIES in warning] == expected
