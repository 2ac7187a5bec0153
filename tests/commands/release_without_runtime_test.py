"""`novacron release` promotes the teams' images, and sets no version, where `runtime` is false."""

import pytest

from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository

WITHOUT_RUNTIME = "runtime: false"
IMAGE_FILE = f"web:\n  image: registry.example.com/web:{{}}@sha256:{'5e' * 32}\n"


def fleet_with(root, **top_level_keys):
    (root / "fleet/images/shop").mkdir(parents=True)
    for environment, key in top_level_keys.items():
        content = f"environment: {environment}\n{key}\nregions:\n  - name: {environment}-1\n"
        (root / f"fleet/{environment}.yaml").write_text(content)
        (root / f"fleet/images/shop/{environment}.yaml").write_text(IMAGE_FILE.format(environment))
    return Repository(root=root)


@pytest.mark.parametrize(
    ("staging", "production"),
    [
        (WITHOUT_RUNTIME, WITHOUT_RUNTIME),
        ("version: 3.8.0", WITHOUT_RUNTIME),
        (WITHOUT_RUNTIME, "version: 3.7.0"),
    ],
)
def test_promotion_changes_only_the_teams_images(tmp_path, staging, production):
    repository = fleet_with(tmp_path, staging=staging, production=production)
    before = (tmp_path / "fleet/production.yaml").read_text()
    result = novacron(repository, "release", "--from", "staging")
    assert (result.returncode, result.stderr) == (0, "")
    assert (tmp_path / "fleet/images/shop/production.yaml").read_text() == IMAGE_FILE.format("staging")
    assert (tmp_path / "fleet/production.yaml").read_text() == before


def test_version_is_set_only_in_environments_with_the_runtime(tmp_path):
    repository = fleet_with(tmp_path, apps=WITHOUT_RUNTIME, production="version: 3.7.0")
    novacron_output(repository, "release", "3.8.0")
    assert "version: 3.8.0" in (tmp_path / "fleet/production.yaml").read_text()
    assert "version" not in (tmp_path / "fleet/apps.yaml").read_text()


@pytest.mark.parametrize(
    "command",
    [
        "release 3.8.0 --environment apps",
        "release 3.8.0 --from apps",
        "release 3.7.0 --from production",
        "images --publish registry.example.com/team --environment apps",
    ],
)
def test_version_for_an_environment_without_the_runtime_is_refused(tmp_path, command):
    repository = fleet_with(tmp_path, apps=WITHOUT_RUNTIME, production="version: 3.7.0")
    result = novacron(repository, *command.split())
    assert result.returncode == 2
    assert "fleet/apps.yaml: `runtime` is false" in result.stderr
