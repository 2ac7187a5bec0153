"""A team gets a database and a Redis user without any access to NovaCron's namespace."""

import re

import pytest
import yaml

from tests.in_process_cli import novacron_output
from tests.repository import ROOT, Repository

FLEET = """\
environment: lab
version: 3.7.0
applications: separate
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
defaults:
  security: {certificates: cert-manager, issuer: {name: ca}}
  secrets: {store: company}
  postgresql: {}
  redis: {users: true}
regions: [{name: a}]
"""
APP = """\
import cdk8s
import cdk8s_plus_35 as kplus
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    kplus.Namespace(chart, "namespace", metadata={"name": "shop"})
    web = kplus.Deployment(chart, "web", containers=[{"image": "example.com/web:1"}])
"""


def first_python_example(guide):
    text = (ROOT / "docs/guides" / guide).read_text()
    return re.search(r"```python\n(.*?)```", text, re.DOTALL)[1].splitlines()


@pytest.mark.slow
def test_examples_of_the_guides_keep_the_teams_project_in_its_namespace(tmp_path):
    statements = [*first_python_example("postgresql.md"), *first_python_example("redis.md"), "return app"]
    (tmp_path / "fleet/app").mkdir(parents=True)
    (tmp_path / "fleet/lab.yaml").write_text(FLEET)
    (tmp_path / "fleet/app/main.py").write_text(APP + "".join(f"    {line}\n" for line in statements))
    assert "secret-missing" not in novacron_output(Repository(root=tmp_path), "synth", "--all-warnings")
    (project_file,) = (tmp_path / "argocd").rglob("AppProject*_novacron-lab-app-shop.yaml")
    destinations = yaml.safe_load(project_file.read_text())["spec"]["destinations"]
    assert {destination["namespace"] for destination in destinations} == {"shop"}
    platform_side = {
        file.name.partition(".")[0] for file in (tmp_path / "generated/lab/a/core/app/shop").glob("*.yaml")
    }
    assert platform_side >= {"Database", "DatabaseRole", "NetworkPolicy", "Password"}
