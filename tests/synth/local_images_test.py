"""No node pulls a NovaCron image unless the fleet names a registry."""

import json
import re

import pytest

from tests.repository import Repository

pytestmark = pytest.mark.slow

FILE = "fleet/production.yaml"
REGISTRY = "images:\n  registry: registry.example.com/platform\n"


def test_no_workload_pulls_a_novacron_image_without_a_registry(tmp_path):
    repository = Repository.copy(tmp_path / "fleet", with_generated=False, only="production")
    repository.change(FILE, REGISTRY, "")
    repository.synth()
    manifests = b"".join(repository.generated_files().values()).decode()
    images = re.findall(r"image: novacron/([\w-]+):\S+\n +(.*)", manifests)
    assert {image for image, _ in images} == {"api", "consensus", "dwcp-network", "operator"}
    assert {policy for _, policy in images} == {"imagePullPolicy: Never"}


def test_patch_that_pulls_from_docker_hub_fails_synth(tmp_path):
    repository = Repository.copy(tmp_path / "fleet", with_generated=False, only="example")
    pod = {"containers": [{"name": "api", "imagePullPolicy": "IfNotPresent"}]}
    patches = json.dumps({"Deployment/novacron-api": {"spec": {"template": {"spec": pod}}}})
    repository.change("fleet/example.yaml", "    dwcp:\n", f"    patches: {patches}\n    dwcp:\n")
    result = repository.novacron("synth")
    assert result.returncode == 1
    assert "runtime-image-unowned" in result.stdout + result.stderr
