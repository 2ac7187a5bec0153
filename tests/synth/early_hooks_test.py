"""A Helm chart's `pre-install` Job gets its credentials before it starts."""

import pytest
import yaml

from charts_py.contract.argocd import objects as argo
from tests.fakes.granted_fleet import GrantedFleet
from tests.fakes.team_fleet import deployment
from tests.review.small_fleet import all_risks

pytestmark = pytest.mark.slow


def hook(name, weight):
    annotations = {"helm.sh/hook": "pre-install,pre-upgrade", "helm.sh/hook-weight": str(weight)}
    pod = {**deployment("shop")["spec"]["template"]["spec"], "restartPolicy": "Never"}
    metadata = {"name": name, "namespace": "shop", "annotations": annotations}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"template": {"spec": pod}},
    }


def steps(fleet):
    """Return the kinds and names in each step of the team's sync, in order."""
    by_step = {}
    for file in sorted(fleet.root.glob("generated/lab/one/app/shop/*.yaml")):
        manifest = yaml.safe_load(file.read_text())
        step = argo.sync_phases(manifest) != ["PreSync"], argo.sync_wave(manifest)
        by_step.setdefault(step, []).append(f"{manifest['kind']} {manifest['metadata']['name']}")
    return [by_step[step] for step in sorted(by_step)]


def test_hook_runs_after_its_credentials_and_keeps_its_place_among_the_others(tmp_path):
    fleet = GrantedFleet.with_calls(tmp_path)
    hooks = [hook("check", -5), hook("migrate", 1), hook("seed", 7)]
    lines = (
        f'job = Manifests(web.chart, "hooks", {hooks!r}).object("Job", "migrate")',
        'app.core.postgresql.add_database(job, env={"DB": "uri"})',
        "app.core.postgresql.allow_from(job, egress=True)",
        "return",
    )
    fleet.change("fleet/app/main.py", "return", "\n    ".join(lines))
    fleet.commit()

    assert steps(fleet) == [
        ["Job check"],
        [
            "ExternalSecret postgresql-app",
            "NetworkPolicy migrate.job-to-novacron-postgresql",
            "SecretStore postgresql-app",
            "ServiceAccount postgresql-app",
        ],
        ["Job migrate"],
        ["Job seed"],
        ["Deployment web", "Namespace shop", "ServiceAccount web"],
    ]
    assert [risk for risk in all_risks(fleet.report()) if risk["severity"] == "danger"] == []
