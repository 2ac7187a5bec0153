"""`novacron secrets` lists every Secret that the generated files refer to and that nothing creates."""

import json
import re

import pytest
import yaml

from charts_py.contract.accessors import descendants, text
from charts_py.fleet.read import read_regions
from charts_py.resources.prerequisites.externals import externals
from tests.in_process_cli import novacron_output
from tests.repository import Repository

FLEET = """\
environment: lab
version: 3.7.0
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
defaults:
  addOns:
    prometheus:
      values:
        kube-prometheus-stack:
          alertmanager: {alertmanagerSpec: {secrets: [alert-receivers]}}
          grafana: {admin: {existingSecret: grafana-admin}}
    certManager: {values: {cert-manager: {global: {imagePullSecrets: [{name: mirror}]}}}}
  api: {host: api.example.com}
  backup: {enabled: true, bucket: {name: backups, region: eu-west-1}}
  dns: {provider: cloudflare}
  drill: {}
  monitoring: {prometheus: true}
  pods: {imagePullSecrets: [registry]}
  postgresql: {}
  serviceMesh: {enabled: true}
  traces: {}
regions:
  - {name: eu-west-1, %s}
"""
REGIONS = {
    "stored keys": "provider: aws",
    "secret store": "provider: gcp, secrets: {gcp: {project: acme-lab}}, dns: {provider: google}",
    "cert-manager": "provider: azure, backup: {bucket: {account: acme}}, dns: {issuer: {name: public}}, "
    "redis: {}, security: {certificates: cert-manager, issuer: {name: ca}}",
    "identities": "provider: aws, backup: {identity: {velero: podIdentity, postgresql: podIdentity}}",
}

REFERENCE = re.compile(r"(secrets?|secretName|credentialName|(secret\w*|credentials\.\w+)\.name)$", re.I)
"""Any field that looks like the name of a Secret, so that the test also finds new kinds of references."""

WITHOUT_REFERENCES = ("CustomResourceDefinition", "NovaCronRegion", "ExternalSecret", "ResourceQuota")


def referenced_secrets(manifest):
    namespace = text(manifest, "spec", "destination", "namespace") or text(manifest, "metadata", "namespace")
    if manifest["kind"] == "Gateway":
        namespace = "istio-system"
    for path, value in descendants(manifest):
        field = ".".join(step for step in path if isinstance(step, str))
        if isinstance(value, str) and REFERENCE.search(field):
            yield f"{namespace}/{value}"


@pytest.mark.slow
@pytest.mark.parametrize("name", REGIONS)
def test_list_has_exactly_the_referenced_secrets_that_nothing_creates(tmp_path, name):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(FLEET % REGIONS[name])
    repository = Repository(root=tmp_path)
    novacron_output(repository, "synth")

    (region,) = read_regions(tmp_path / "fleet")
    created = {
        f"{each.namespace}/{each.name}"
        for each in externals(region)
        if each.kind == "Secret" and "operator" in each.owner
    }
    referenced = {"velero/velero-repo-credentials"}  # Velero reads this Secret by its fixed name.
    for file in (*tmp_path.glob("generated/**/*.yaml"), *tmp_path.glob("argocd/**/*.yaml")):
        for manifest in yaml.load_all(file.read_text(), yaml.CSafeLoader):
            if manifest["kind"] == "Certificate":
                created.update(referenced_secrets(manifest))
            elif manifest["kind"] not in WITHOUT_REFERENCES:
                referenced.update(referenced_secrets(manifest))

    listed = json.loads(novacron_output(repository, "secrets", "--json"))
    assert {f"{each['namespace']}/{each['name']}" for each in listed} == referenced - created


def test_list_names_the_issuer_that_needs_a_credential(tmp_path):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(
        "environment: lab\nversion: 3.7.0\n"
        "regions: [{name: east, security: {certificates: cert-manager, issuer: {name: company}}}]\n"
    )
    assert "ClusterIssuer.cert-manager.io company" in novacron_output(Repository(root=tmp_path), "secrets")
