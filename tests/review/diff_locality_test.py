"""An edit of a fleet file changes only the generated files that depend on it."""

from pathlib import Path

import pytest
import yaml

from tests.in_process_cli import novacron_output
from tests.repository import Repository, changed_paths

NEW_REGION = """
  - name: sa-east-1
    api:
      minReplicas: 5
      host: api.sa-east-1.novacron.example
    backup:
      enabled: true
      bucket: {name: novacron-backups-sa-east-1, region: sa-east-1}
    network:
      dwcpEndpoint: dwcp.sa-east-1.novacron.example:8888
"""

EU = "generated/production/eu-west-1"
US = "generated/production/us-east-1"
CLUSTER = f"{US}/core/operator/NovaCronCluster.novacron.io_novacron_production.yaml"
FEDERATION_FILES = {
    f"{EU}/federation/api/{kind}_novacron_novacron-api{rest}.yaml"
    for kind, rest in (
        ("Deployment.apps", ""),
        ("PropagationPolicy.policy.karmada.io", ""),
        ("FederatedHPA.autoscaling.karmada.io", "-hpa"),
    )
}
"""The files that distribute and scale a federation's API pods. They are all in its first region."""


@pytest.fixture
def repository(tmp_path):
    return Repository.copy(tmp_path)


def changed_by(repository):
    before = repository.generated_files()
    novacron_output(repository, "synth")
    return changed_paths(before, repository.generated_files())


@pytest.mark.slow
def test_changed_value_changes_only_the_files_that_contain_it(repository):
    repository.change("fleet/production.yaml", "minReplicas: 20", "minReplicas: 21")
    repository.change("fleet/production.yaml", "minReplicas: 15", "minReplicas: 16")

    assert changed_by(repository) == {
        f"{US}/core/api/HorizontalPodAutoscaler.autoscaling_novacron_novacron-api-hpa.yaml",
        f"{US}/core/api/MutatingAdmissionPolicy.admissionregistration.k8s.io_novacron-api-size.yaml",
        f"{US}/core/operator/NovaCronRegion.novacron.io_novacron_us-east-1.yaml",
        *FEDERATION_FILES,
        f"{EU}/core/operator/NovaCronRegion.novacron.io_novacron_eu-west-1.yaml",
        CLUSTER,
    }


@pytest.mark.slow
def test_new_region_changes_only_region_lists_and_restarts_no_other_pods(repository):
    templates = pod_templates(repository)
    assert "generated/production/us-east-1/dwcp/dwcp" in {str(Path(path).parent) for path in templates}
    with (repository.root / "fleet/production.yaml").open("a") as fleet:
        fleet.write(NEW_REGION)
    before = repository.generated_files()
    changed = changed_by(repository)
    outside = {path for path in changed if not path.startswith("generated/production/sa-east-1/")}

    peers = {
        f"generated/production/{region}/dwcp/dwcp/ConfigMap_novacron_novacron-dwcp-config.yaml"
        for region in ("us-east-1", "eu-west-1", "ap-southeast-1")
    }
    lists = {
        f"argocd/{name}"
        for layer in ("core", "dwcp", "monitoring")
        for name in (
            f"rollouts/production/{layer}/applications.jsonnet",
            f"rollouts/production/{layer}/release.libsonnet",
            f"applicationsets/{layer}/AppProject.argoproj.io_argocd_novacron-{layer}.yaml",
        )
    } | {
        f"argocd/rollouts/production/federation/{name}"
        for name in ("applications.jsonnet", "release.libsonnet")
    }
    add_ons = {
        "argocd/applicationsets/add-ons/AppProject.argoproj.io_argocd_novacron-add-ons.yaml",
        "argocd/applicationsets/add-ons/production/sa-east-1.yaml",
    }
    policy = "OverridePolicy.policy.karmada.io_novacron_novacron-api-0-initial-sa-east-1.yaml"
    initial = {f"{EU}/federation/api/{policy}"}
    assert outside == {CLUSTER, *peers, *lists, *FEDERATION_FILES, *add_ons, *initial}
    assert (
        not {path for path in changed if path.startswith("generated/production/sa-east-1/")} & before.keys()
    )
    after = pod_templates(repository)
    assert {path: after[path] for path in templates} == templates


def pod_templates(repository):
    """Return the pod templates by path. A pod restarts only when its template changes."""
    templates = {}
    for path, content in repository.generated_files().items():
        if path.startswith("generated/") and b"template:" in content:
            template = yaml.load(content, yaml.CSafeLoader).get("spec", {}).get("template")
            if template is not None:
                templates[path] = template
    return templates


@pytest.mark.slow
def test_renamed_region_changes_no_generated_files_of_other_regions(repository):
    repository.change("fleet/staging.yaml", "  - name: us-east-1", "  - name: us-west-2")
    changed = changed_by(repository)

    assert not (repository.root / "generated/staging/us-east-1").exists()
    assert {path for path in changed if path.startswith("generated/")} == {
        path
        for path in changed
        if path.startswith(("generated/staging/us-east-1/", "generated/staging/us-west-2/"))
    }
