import json
from pathlib import Path

import pytest

from charts_py.cli import main

FLEET = """
environment: lab
version: 3.7.0
defaults:
  pods: {imagePullSecrets: [registry]}
  secrets: {aws: {region: eu-west-1}}
regions:
  - name: near
  - name: far
    secrets: null
"""


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet" / "lab.yaml").write_text(FLEET)
    return tmp_path


def test_output_shows_the_secret_store_of_each_region(root: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["secrets", "--root", str(root)]) == 0
    near, far = capsys.readouterr().out.split("\n\n")
    assert near.startswith("lab/near: AWS Secrets Manager in eu-west-1")
    assert "novacron_lab_near_registry" in near
    assert far.startswith("lab/far: create these Secrets")


def test_region_can_be_selected_with_or_without_its_environment(
    root: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    outputs = []
    for name in ("far", "lab/far"):
        assert main(["secrets", name, "--json", "--root", str(root)]) == 0
        outputs.append(json.loads(capsys.readouterr().out))
    assert outputs[0] == outputs[1]
    assert {(each["namespace"], each["name"]) for each in outputs[0]} == {
        ("novacron", "registry"),
        ("novacron-system", "registry"),
        ("novacron", "novacron-api-tokens"),
    }


def test_unknown_region_error_lists_available_regions(root: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["secrets", "away", "--root", str(root)]) == 2
    assert "region away does not exist; available regions: lab/near, lab/far" in capsys.readouterr().err


def test_two_secret_stores_in_one_region_are_rejected(root: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = root / "fleet" / "lab.yaml"
    file.write_text(FLEET.replace("secrets: null", "secrets: {store: passwords}"))
    assert main(["secrets", "--root", str(root)]) == 2
    assert "set exactly one of aws, gcp, vault and store" in capsys.readouterr().err


ADD_ON_FLEET = """
environment: lab
version: 3.7.0
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
defaults:
  backup: {enabled: true, bucket: {name: backups, region: eu-west-1}}
  dns: {provider: cloudflare}
  monitoring: {prometheus: true}
  secrets: {aws: {region: eu-west-1}}
regions: [{name: near, provider: aws, %s}]
"""
VELERO = "addOns: {velero: {values: {velero: {credentials: {%s}}}}}"
INGRESS = (
    "addOns: {prometheus: {values: {kube-prometheus-stack: "
    "{grafana: {ingress: {tls: [{secretName: grafana-tls}], %s}}}}}}"
)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ("", {"cloud-credentials": ["cloud"]}),
        ("addOns: {}", {"cloud-credentials": ["cloud"]}),
        (VELERO % "existingSecret: buckets", {"buckets": ["cloud"]}),
        (VELERO % "useSecret: false", {}),
        ("existing: {Secret velero/cloud-credentials: Terraform}", {}),
        (INGRESS % "enabled: true", {"cloud-credentials": ["cloud"], "grafana-tls": []}),
        (INGRESS % "enabled: false", {"cloud-credentials": ["cloud"]}),
        (INGRESS % "annotations: {cert-manager.io/issuer: ca}", {"cloud-credentials": ["cloud"]}),
    ],
)
def test_add_on_secrets_follow_the_values_and_have_no_store_entry(root, capsys, settings, expected):
    (root / "fleet/lab.yaml").write_text(ADD_ON_FLEET % settings)
    assert main(["secrets", "--json", "--root", str(root)]) == 0
    listed = json.loads(capsys.readouterr().out)
    manual = {each["name"]: each["keys"] for each in listed if each["entry"] is None}
    always = {"cloudflare-api-token": ["token"], "velero-repo-credentials": ["repository-password"]}
    assert manual == always | expected


@pytest.mark.parametrize(
    "settings", ["backup: {enabled: false}", "existing: {Secret velero/velero-repo-credentials: Terraform}"]
)
def test_backup_password_is_not_listed_without_backups_or_if_it_exists(root, capsys, settings):
    (root / "fleet/lab.yaml").write_text(ADD_ON_FLEET % settings)
    assert main(["secrets", "--root", str(root)]) == 0
    assert "velero-repo-credentials" not in capsys.readouterr().out


def test_programs_without_a_secret_are_listed_with_their_permissions(root, capsys):
    settings = "dns: {provider: route53}, backup: {identity: {velero: podIdentity}}"
    (root / "fleet/lab.yaml").write_text(ADD_ON_FLEET % settings)
    assert main(["secrets", "--root", str(root)]) == 0
    _, identities = capsys.readouterr().out.split("MUST BE ABLE TO\n")
    programs = [line.split("  ")[1] for line in identities.splitlines()]
    assert programs == ["Velero", "external-dns", "External Secrets Operator"]
