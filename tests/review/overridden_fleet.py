"""A committed fleet of three regions and two teams, in which a test releases versions and sets overrides."""

import yaml

from tests.fakes.reviewed_change import manifest, workload
from tests.in_process_cli import novacron_output
from tests.repository import git
from tests.review.small_fleet import FLEET, SmallFleet

REGIONS = ("east", "west", "north")
VOLUME = manifest(
    "PersistentVolumeClaim",
    "uploads",
    "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}",
)


def settings(version, namespace="shop"):
    return manifest("ConfigMap", "settings", {"data": {"version": str(version)}}, namespace=namespace)


def web(image, namespace="shop"):
    deployment = workload("web", f"containers: [{{name: web, image: '{image}'}}]")
    deployment["metadata"]["namespace"] = namespace
    deployment["spec"]["selector"] = {"matchLabels": {"app": "web"}}
    return deployment


class OverriddenFleet(SmallFleet):
    @classmethod
    def with_layout(cls, root, *, applications="separate", regions=REGIONS, **argocd):
        """Both teams start at version 1."""
        fleet = cls.uncommitted(root)
        file = fleet._file()
        file["applications"] = applications
        file["regions"] = [{"name": name} for name in regions]
        file["argocd"] |= argocd
        fleet.write({FLEET: yaml.safe_dump(file)})
        fleet.release(shop=[settings(1)], payments=[settings(1, "payments")])
        return fleet

    def _file(self):
        return yaml.safe_load((self.root / FLEET).read_text())

    @property
    def head(self):
        return git(self.root, "rev-parse", "HEAD").strip()

    def release(self, **teams):
        self.set_objects(**teams)
        self.commit()
        return self.head

    def set_argocd(self, **values):
        """Edit the fleet file without running synth. None removes a setting."""
        file = self._file()
        argocd = file["argocd"] | values
        file["argocd"] = {key: value for key, value in argocd.items() if value is not None}
        self.write({FLEET: yaml.safe_dump(file)})

    def override(self, **commits):
        """Replace the shop's overrides, and run synth."""
        layer = "app/shop" if self._file()["applications"] == "separate" else "core"
        self.set_argocd(layers={layer: {"overrides": commits}} if commits else None)
        self.set_objects()

    def run_override(self, action, team="shop", region="west"):
        """Run `novacron override` and synth, and return the warnings of synth."""
        novacron_output(self, "override", f"--layer=app/{team}", f"--region={region}", action)
        return self.set_objects()

    def add_waiver(self, rule, name, expires):
        file = self._file()
        waiver = {"rule": rule, "object": name, "reason": "planned", "expires": expires}
        file["waivers"] = [*file.get("waivers", ()), waiver]
        self.write({FLEET: yaml.safe_dump(file)})

    @classmethod
    def with_expired_waiver(cls, root):
        """The last commit is the shop's bad release. Since then, a waiver of the other team has expired."""
        fleet = cls.with_layout(root)
        secret = manifest("Secret", "key", {"stringData": {"key": "example"}}, namespace="payments")
        fleet.add_waiver("secret-in-plain-text", "Secret payments/key", "2999-01-01")
        fleet.set_objects(shop=[settings(2)], payments=[secret])
        fleet.change(FLEET, "2999-01-01", "2020-01-01")
        fleet.commit()
        return fleet


def effects(report):
    """Return the verdicts of the teams' objects, as `REGION NAMESPACE/NAME: EFFECT OLD>NEW`."""
    lines = set()
    for verdict in report["verdicts"]:
        values = "".join(f" {change['old']}>{change['new']}" for change in verdict["changes"])
        for cluster in set(verdict["clusters"]) - {"argocd"}:
            lines.add(
                f"{cluster.removeprefix('lab/')} {verdict['object'].split()[1]}: {verdict['effect']}{values}"
            )
    return lines


def hold_a_region(root):
    fleet = OverriddenFleet.with_layout(root)
    fleet.override(west=fleet.head)
    return fleet.report(code=0)


def remove_the_soak(root):
    fleet = OverriddenFleet.with_layout(root, soak="10m")
    fleet.set_argocd(soak=None)
    fleet.set_objects()
    return fleet.report(code=0)


def remove_the_approval(root):
    fleet = OverriddenFleet.with_layout(root)
    fleet.set_argocd(approval=True)
    fleet.release()
    fleet.set_argocd(approval=None)
    fleet.set_objects()
    return fleet.report(code=1)


def release_a_rolled_back_image(root):
    old, bad = web("web:1.0"), web("web:1.1")
    fleet = OverriddenFleet.with_layout(root)
    good = fleet.release(shop=[old])
    fleet.release(shop=[bad])
    fleet.override(east=good)
    fleet.release(shop=[old])
    fleet.set_objects(shop=[bad])
    return fleet.report(code=1)
