"""The steps of the scenario `team-service` that need no cluster."""

import pytest
import yaml

from tests.platform.fleet import Fleet
from tests.production import fleet as suite_fleet
from tests.production import team_service
from tests.repository import Repository, git


@pytest.mark.long(seconds=40)
def test_scenario_generates_the_service_and_synth_refuses_the_other_team(tmp_path):
    fleet = Fleet.create(tmp_path / "fleet")
    suite_fleet.write(fleet)
    fleet.synth_and_push("Describe the fleet")
    team_service.write_app(fleet)
    fleet.synth_and_push("Add the service")

    generated = b"".join(Repository(root=fleet.root).generated_files().values()).decode()
    for expected in (f"image: {team_service.IMAGE}", f"key: {team_service.ENTRY}", f"./{team_service.HOST}"):
        assert f"{expected}\n" in generated
    # Without requests, a pod requests its limits, which fit on none of the suite's nodes.
    (file,) = fleet.root.glob("generated/**/Deployment.apps_links_web.yaml")
    (container,) = yaml.safe_load(file.read_text())["spec"]["template"]["spec"]["containers"]
    assert container["resources"]["requests"] == {"cpu": "50m", "memory": "64Mi"}
    team_service.check_synth(fleet)
    assert git(fleet.root, "status", "--porcelain", "fleet/app/main.py", "generated", "argocd") == ""
