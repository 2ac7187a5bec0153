import pytest

from charts_py.contract.version import VERSION
from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_sources
from charts_py.synth.regions import load_regions

FLEET = """\
environment: lab
version: VERSION
defaults:
  serviceMesh: {enabled: true}
  security: {certificates: cert-manager, issuer: {name: ca}}
  postgresql: {configuration: {work_mem: 4MB}}
  dns: {provider: route53, shared: {host: global.example}}
regions:
  - name: a
    api: {host: a.example}
    dns: {shared: {healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01, awsRegion: eu-west-1}}
    vms: [{select: {namespace: shop}, to: b}]
  - name: b
    api: {host: b.example}
    dns: {shared: {healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c02, awsRegion: eu-west-2}}
    network: {dwcpEndpoint: "dwcp.example:8888"}
    security: {}
""".replace("VERSION", VERSION)


@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ("work_mem: 4MB", "work_mem: 4Mi", "rejects this value"),
        ("9c02", "9c01", "cannot fail over"),
        ("eu-west-2", "eu-west-1", "only one latency record"),
        ("security: {}", "security: {certificates: self-signed, issuer: null}", "never be replicated"),
    ],
)
def test_fleet_that_cannot_work_is_readable_but_not_generated(tmp_path, right, wrong, message):
    file = tmp_path / "fleet/lab.yaml"
    file.parent.mkdir()
    file.write_text(FLEET)
    assert len(load_regions(tmp_path)) == 2

    file.write_text(FLEET.replace(right, wrong))
    assert read_sources(file.parent)
    with pytest.raises(FleetError, match=message):
        load_regions(tmp_path)
