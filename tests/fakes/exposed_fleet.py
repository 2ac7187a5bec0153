"""A fleet in Git whose teams serve public hosts through the Istio add-on's ingress gateway."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from tests.fakes.granted_fleet import GrantedFleet
from tests.fakes.team_fleet import TeamFleet, deployment, namespace

HOST: Final = "shop.example.com"
EXPOSE: Final = f'app.core.mesh.expose(web, host="{HOST}")'
API_PATH: Final = f'app.core.mesh.expose(web, host="{HOST}", path="/api")'

_FLEET: Final = """\
environment: lab
version: 3.7.0
images: {registry: registry.example.com/novacron}
argocd: {mode: hub, repoURL: "https://git.example.com/fleet.git"}
applications: separate
defaults:
  provider: aws
  serviceMesh: {enabled: true, loadBalancerClass: auto}
  dns: {provider: route53, issuer: {name: letsencrypt}}
  addOns: {}
regions: [{name: one}]
"""

_APP: Final = """\
import cdk8s

from charts_py import Manifests, RegionApp


def build(region):
    app = RegionApp(region)
{teams}    return app
"""
_TEAM: Final = """\
    web = Manifests(cdk8s.Chart(app, {name!r}), "objects", {objects!r}).object("Service")
    {call}
"""


def team_objects(name: str) -> list[Manifest]:
    """Return a Namespace, and a Deployment whose port `http` (8080) is the port 80 of its Service."""
    workload = deployment(name)
    workload["spec"]["template"]["spec"]["containers"][0]["ports"] = [{"name": "http", "containerPort": 8080}]
    spec = {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80, "targetPort": "http"}]}
    return [namespace(name), workload, manifest("v1", "Service", f"{name}/web", spec)]


def manifest(api_version: str, kind: str, path: str, spec: dict[str, Any]) -> Manifest:
    metadata = dict(zip(("namespace", "name"), path.split("/"), strict=True))
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def gateway(
    path: str, host: str, port: int = 80, protocol: str = "HTTP", pods: str = "ingressgateway"
) -> Manifest:
    server: dict[str, Any] = {"port": {"number": port, "name": "web", "protocol": protocol}, "hosts": [host]}
    if protocol == "HTTPS":
        server["tls"] = {"mode": "SIMPLE", "credentialName": "certificate"}
    spec = {"selector": {"istio": pods}, "servers": [server]}
    return manifest("networking.istio.io/v1", "Gateway", path, spec)


def virtual_service(path: str, host: str, bound_to: str) -> Manifest:
    spec = {"hosts": [host], "gateways": [bound_to], "http": [{"route": [{"destination": {"host": "web"}}]}]}
    return manifest("networking.istio.io/v1", "VirtualService", path, spec)


def default_deny(name: str) -> list[Manifest]:
    isolation = {"podSelector": {}, "policyTypes": ["Ingress"]}
    return [
        manifest("networking.k8s.io/v1", "NetworkPolicy", f"{name}/deny", isolation),
        manifest("security.istio.io/v1", "AuthorizationPolicy", f"{name}/deny", {}),
    ]


@dataclass(frozen=True, kw_only=True)
class ExposedFleet(GrantedFleet):
    @classmethod
    def with_teams(cls, root: Path, **calls: str) -> ExposedFleet:
        TeamFleet.create(root)
        fleet = cls(root=root)
        fleet.write("fleet/lab.yaml", _FLEET)
        fleet.set_teams(**calls)
        fleet.commit()
        return fleet

    def set_teams(self, *extra: Manifest, **calls: str) -> None:
        """Write one chart for each team. Its call can use `app`, `region` and its Service `web`."""
        teams = []
        for name, call in calls.items():
            own = [each for each in extra if each["metadata"]["namespace"] == name]
            objects = [*team_objects(name), *default_deny(name), *own]
            teams.append(_TEAM.format(name=name, objects=objects, call=call or "pass"))
        self.write("fleet/app/main.py", _APP.format(teams="".join(teams)))

    def risks(self) -> list[tuple[str, str]]:
        """Return the severity and rule of every risk of the last commit."""
        report = self.report()
        risks = [*report["risks"], *(risk for verdict in report["verdicts"] for risk in verdict["risks"])]
        return sorted((risk["severity"], risk["rule"]) for risk in risks)


def expose_service(root: Path) -> ExposedFleet:
    fleet = ExposedFleet.with_teams(root, shop="")
    fleet.set_teams(shop=EXPOSE)
    fleet.commit()
    return fleet


def widen_the_host_of_an_overridden_team(root: Path) -> ExposedFleet:
    """The override withholds the new route, so only the new claim's fallback reaches the Service."""
    fleet = ExposedFleet.with_teams(root, shop=API_PATH)
    fleet.override("app/shop", "HEAD")
    fleet.commit()
    fleet.set_teams(shop=EXPOSE)
    fleet.commit()
    return fleet
