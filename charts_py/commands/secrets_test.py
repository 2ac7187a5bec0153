import json
from pathlib import Path

import pytest

from charts_py.cli import main

FLEET = """
environment: lab
version: 3.0.0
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
