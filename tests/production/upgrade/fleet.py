"""The fleet of the earlier release, whose team uses etcd, PostgreSQL, Redis and two volumes."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import yaml

from charts_py.fleet.merge import deep_merge
from tests.platform import images
from tests.platform.fleet import REGION, TEAM_NAMESPACE, Fleet
from tests.production import fleet as suite_fleet

UPLOADS: Final = "uploads"
SCRATCH: Final = "scratch"
"""The team's pod excludes this volume from the backups."""

_APP: Final = f"""\
import cdk8s
import cdk8s_plus_35 as kplus
from charts_py import RegionApp

def build(region):
    app = RegionApp(region)
    if region.name != "{REGION}":
        return app
    chart = cdk8s.Chart(app, "shop", namespace="{TEAM_NAMESPACE}")
    kplus.Namespace(chart, "namespace", metadata={{"name": "{TEAM_NAMESPACE}"}})
    web = kplus.Deployment(
        chart,
        "web",
        metadata={{"name": "web"}},
        pod_metadata={{"annotations": {{"backup.velero.io/backup-volumes-excludes": "{SCRATCH}"}}}},
        replicas=1,
        service_account=kplus.ServiceAccount(chart, "account", metadata={{"name": "web"}}),
        security_context={{"fs_group": 26}},
        termination_grace_period=cdk8s.Duration.seconds(1),
    )
    container = web.add_container(
        image="{images.POSTGRESQL}",
        image_pull_policy=kplus.ImagePullPolicy.NEVER,
        command=["sleep", "infinity"],
        resources={{"cpu": {{"request": kplus.Cpu.millis(100)}}}},
    )
    for name in ("{UPLOADS}", "{SCRATCH}"):
        claim = kplus.PersistentVolumeClaim(
            chart,
            name,
            metadata={{"name": name}},
            access_modes=[kplus.PersistentVolumeAccessMode.READ_WRITE_ONCE],
            storage=cdk8s.Size.gibibytes(1),
        )
        volume = kplus.Volume.from_persistent_volume_claim(chart, f"{{name}}-volume", claim, name=name)
        container.mount(f"/{{name}}", volume)
    app.core.consensus.allow_from(web)
    logins = {{"DATABASE": app.core.postgresql.add_database(web), "REDIS": app.core.redis.add_user(web)}}
    for name, login in logins.items():
        secret = kplus.Secret.from_secret_name(chart, name, login.secret_name)
        container.mount(f"/etc/{{name.lower()}}", kplus.Volume.from_secret(chart, f"{{name}}-files", secret))
        container.env.add_variable(f"{{name}}_URL", secret.env_value("uri"))
    container.env.add_variable("PGSSLMODE", kplus.EnvValue.from_value("verify-full"))
    container.env.add_variable("PGSSLROOTCERT", kplus.EnvValue.from_value("/etc/database/ca.crt"))
    return app
"""


def write(fleet: Fleet, previous: Path) -> None:
    """Derive the fleet from the example in `previous`, the checkout of the earlier release."""
    suite_fleet.write(fleet, previous)
    (fleet.root / "fleet/app/main.py").write_text(_APP)
    differences = yaml.safe_load(Path(__file__).with_name("differences.yaml").read_text())
    with fleet.edit() as settings:
        settings["regions"][0] = deep_merge(settings["regions"][0], differences)
