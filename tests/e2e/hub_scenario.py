"""Follow "Rebuild a lost hub" and "Move the Git repository" with a real Argo CD.

Both start while a broken release of `shop` is stopped in the first region, and a third region is unreachable.
"""

from __future__ import annotations

import base64
import json
from contextlib import ExitStack
from typing import Final

import yaml

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from tests.docs.doc_examples import examples
from tests.e2e.hub_lab import FIRST, SECOND, HubLab
from tests.e2e.region_scenario import Suite
from tests.fakes.team_fleet import config_map, deployment, namespace
from tests.harness import argo
from tests.harness.kubectl import Object
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.wait import responds_ok
from tests.in_process_cli import novacron_output

_REBUILD: Final = "docs/guides/rebuild-hub.md"
_MOVE: Final = "docs/guides/move-repository.md"

_ENVIRONMENT: Final = "production"
_FLEET_FILE: Final = f"fleet/{_ENVIRONMENT}.yaml"
_UNREACHABLE: Final = "ap-south-1"
_TEAMS: Final = ("search", "shop")
_SHOP_ROLLOUT: Final = f"novacron-{_ENVIRONMENT}-app-shop-rollout"


def run_hub_guides(suite: Suite, report: Report) -> None:
    report.simulated["Node, Pod status"] = "by KWOK: pods are scheduled and Ready, their containers don't run"
    report.simulated["Unreachable region"] = "its cluster is never registered"
    with suite.supervisor.scope(), ExitStack() as stack:
        scenario = _HubGuides(HubLab(suite, stack), stack)
        previous = None
        for name, step in (
            ("the hub is lost in the middle of a broken release", scenario.lose_hub),
            ("a new hub changes no workload, and the old tokens are revoked", scenario.rebuild),
            ("the new hub rolls out a commit, and prunes what the old hub created", scenario.release),
            ("moving the repository during a waiting rollout changes no workload", scenario.move),
            ("a fix rolls out without the old repository", scenario.fix),
            ("undoing the move keeps the fix and an override", scenario.undo),
            ("changing the branch restarts only the waiting rollout, in its order", scenario.change_branch),
            ("every code block of both guides has run", scenario.check_coverage),
        ):
            report.step(f"hub guides: {name}", step, needs=previous)
            previous = f"hub guides: {name}"


class _HubGuides:
    def __init__(self, lab: HubLab, stack: ExitStack) -> None:
        self._lab = lab
        self._stack = stack
        self._old_url = lab.create_repository("fleet.git")
        self._new_url = lab.create_repository("platform.git")
        self._old_tokens: dict[str, str] = {}

    def lose_hub(self) -> None:
        lab = self._lab
        self._create_fleet()
        with lab.running_hub("lost-hub"):
            self._connect()
            self._wait_for_release(*_TEAMS)

            self._set_objects("shop", deployment("shop", tag="2", schedulable=False))
            lab.merge("Release shop 2")
            self._wait_for_broken_release()

            selector = "--selector=argocd.argoproj.io/secret-type=cluster"
            for secret in lab.hub.kubectl.items("secrets", "-n", argo.NAMESPACE, selector):
                data = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
                self._old_tokens[data["name"]] = json.loads(data["config"])["bearerToken"]
        check_equal("the regions that accept the old hub", [FIRST, SECOND], self._accepting_old_tokens())

    def rebuild(self) -> None:
        lab = self._lab
        before = self._workloads()
        lab.variables.update(ENVIRONMENT=_ENVIRONMENT, REGION=SECOND, CLUSTER=SECOND, LAYER="app/shop")
        lab.follow(_REBUILD, "diff --server-side", LAYER="app/search")
        check_contains("web:2", lab.follow(_REBUILD, "diff --server-side", code=1))
        running = lab.follow(_REBUILD, "git log").splitlines()[1].split()[0]
        lab.follow(_REBUILD, "novacron override", RUNNING=running)
        lab.follow(_REBUILD, "git commit")

        self._stack.enter_context(lab.running_hub("new-hub"))
        self._connect()
        self._wait_for_release("search")
        self._wait_for_broken_release()
        lab.wait("the held region is synced", lambda: argo.is_settled(self._application(SECOND, "shop")))
        check_contains("is in effect", lab.follow(_REBUILD, "novacron status"))

        check_equal("the workloads", before, self._workloads())
        lab.wait("the old tokens are rejected", lambda: not self._accepting_old_tokens())

    def release(self) -> None:
        """Also remove the hold, so that the rollout of `shop` is waiting when the repository moves."""
        self._override("shop", "--remove")
        self._set_objects("search", deployment("search", tag="2"))
        self._lab.merge("Release search 2")
        self._wait_for_release("search")
        self._wait_for_broken_release()

        self._check_pods("search", "2")
        for plane in self._lab.regions.values():
            check_equal("the ConfigMap", None, plane.kubectl.find("configmap/settings", "-n", "search"))

    def move(self) -> None:
        before = self._workloads()
        self._lab.follow(_MOVE, "create secret", NEW_URL=self._new_url)
        self._switch(self._old_url, self._new_url)
        # On this hub, the policy `end-superseded` can terminate the sync before `connect` does.
        source = mapping(self._lab.applications()[_SHOP_ROLLOUT], "operation", "sync", "source")
        check_equal("whether the rollout syncs the old URL", False, source.get("repoURL") == self._old_url)

        self._wait_for_release("search")
        self._wait_for_broken_release()
        check_contains(f"{SECOND}-app-shop", self._lab.follow(_MOVE, "@.spec.source"))
        check_equal("the workloads", before, self._workloads())

    def fix(self) -> None:
        repository = self._lab.directory / "fleet.git"
        archive = repository.rename(repository.with_name("archive"))
        self._set_objects("shop", deployment("shop", tag="3"))
        self._lab.merge("Release shop 3")

        self._lab.follow(_MOVE, "novacron status")
        self._check_pods("shop", "3")
        self._lab.wait("nothing has the old URL", lambda: not self._lab.follow(_MOVE, "@.spec.source"))
        archive.rename(repository)

    def undo(self) -> None:
        lab = self._lab
        before, held = self._workloads(), lab.head
        self._override("search", f"--commit={held}")
        lab.merge("Hold search")
        lab.shell("novacron status --wait")

        self._switch(self._new_url, self._old_url)
        lab.follow(_MOVE, "novacron status")

        source = self._application(SECOND, "search")["spec"]["source"]
        check_equal("the URL of the overridden region", self._old_url, source["repoURL"])
        check_equal("the commit of the overridden region", held, source["targetRevision"])
        check_equal("the workloads", before, self._workloads())

    def change_branch(self) -> None:
        """Follow "Choose the branch" without the mutating policies, so that only `connect` ends a sync."""
        lab = self._lab
        lab.hub.kubectl("delete", "mutatingadmissionpolicies,mutatingadmissionpolicybindings", "--all")
        lab.fleet.change(_FLEET_FILE, "  mode: hub\n", "  mode: hub\n  kubernetes: '1.35'\n")
        self._set_objects("shop", deployment("shop", tag="4", schedulable=False))
        lab.merge("Release shop 4")
        self._wait_for_broken_release(running="3", broken="4")
        check_equal("the terminated syncs of the current branch", [], self._terminated_by_connect())
        before = self._workloads()

        lab.shell("git switch --quiet --create trunk")
        lab.fleet.change(_FLEET_FILE, "  mode: hub\n", "  mode: hub\n  revision: trunk\n")
        lab.merge("Track another branch")
        check_equal("the terminated syncs", [_SHOP_ROLLOUT], self._terminated_by_connect())
        self._wait_for_broken_release(running="3", broken="4")
        check_equal("the syncs that a second run terminates", [], self._terminated_by_connect())
        check_equal("the workloads", before, self._workloads())

        self._set_objects("shop", deployment("shop", tag="5"))
        lab.merge("Release shop 5")
        self._check_pods("shop", "5")

    def check_coverage(self) -> None:
        blocks = {*examples(_REBUILD, ""), *examples(_MOVE, "")}
        check_equal("the code blocks that did not run", set(), blocks - self._lab.followed)

    def _create_fleet(self) -> None:
        """Start with one region, so that Git records a handover that a new hub has never seen."""
        lab = self._lab
        lab.fleet.write(".gitignore", "/.novacron/\n")
        lab.shell(f"git init --quiet --initial-branch=main; git remote add origin {self._old_url}")
        self._set_objects("shop", deployment("shop"))
        self._set_objects("search", deployment("search"), config_map("search"))
        settings: Object = {
            "environment": _ENVIRONMENT,
            "runtime": False,
            "applications": "separate",
            "argocd": {"mode": "hub", "repoURL": self._old_url, "context": "hub"},
            "regions": [{"name": FIRST}],
        }
        lab.fleet.write(_FLEET_FILE, yaml.safe_dump(settings))
        lab.merge("Create the fleet")

        settings["regions"] += [{"name": SECOND}, {"name": _UNREACHABLE}]
        settings["argocd"]["lostRegions"] = [_UNREACHABLE]
        lab.fleet.write(_FLEET_FILE, yaml.safe_dump(settings))
        lab.merge("Add two regions")

    def _connect(self) -> None:
        lab = self._lab
        lab.follow(_REBUILD, "create secret", URL=self._old_url)
        for region in lab.regions:
            lab.follow(_REBUILD, "serviceaccount/argocd-manager", CLUSTER=region)
            lab.follow(_REBUILD, "argocd cluster add", CLUSTER=region, NAME=region)
        lab.follow(_REBUILD, "novacron connect")

    def _switch(self, old_url: str, new_url: str) -> None:
        lab = self._lab
        lab.variables.update(OLD_URL=old_url, NEW_URL=new_url)
        lab.follow(_MOVE, "git clone")
        lab.fleet.change(_FLEET_FILE, old_url, new_url)
        lab.follow(_MOVE, "novacron diff")
        lab.follow(_MOVE, "git commit")

        refusal = lab.follow(_MOVE, "novacron connect", code=2)
        lab.shell(refusal.splitlines()[-1])
        lab.follow(_MOVE, "novacron connect")

    def _terminated_by_connect(self) -> list[str]:
        output = self._lab.shell("novacron connect --context $HUB --json 2> /dev/null")
        return list(json.loads(output)["terminated"])

    def _set_objects(self, team: str, *objects: Object) -> None:
        path = f"fleet/manifests/{_ENVIRONMENT}/{team}/objects.yaml"
        self._lab.fleet.write(path, yaml.safe_dump_all([namespace(team), *objects]))

    def _override(self, team: str, action: str) -> None:
        novacron_output(self._lab.fleet, "override", f"--layer=app/{team}", f"--region={SECOND}", action)

    def _application(self, region: str, team: str) -> Object:
        return self._lab.applications().get(names.region_application(_ENVIRONMENT, region, f"app/{team}"), {})

    def _wait_for_release(self, *teams: str) -> None:
        head = self._lab.head
        self._lab.wait(
            f"the second region runs the newest commit of {teams}",
            lambda: all(argo.is_settled(self._application(SECOND, team), head) for team in teams),
        )

    def _wait_for_broken_release(self, *, running: str = "1", broken: str = "2") -> None:
        head = self._lab.head

        def is_applied() -> bool:
            sync = self._application(FIRST, "shop").get("status", {}).get("sync")
            is_synced = text(sync, "status") == "Synced" and text(sync, "revision") == head
            return is_synced and self._pod_tags(FIRST, "shop") == [running, broken]

        self._lab.wait("the first region has the newest commit of shop", is_applied)
        check_equal("the pods of shop in the second region", [running], self._pod_tags(SECOND, "shop"))

    def _pod_tags(self, region: str, team: str) -> list[str]:
        pods = self._lab.regions[region].request(f"/api/v1/namespaces/{team}/pods")["items"]
        return sorted(pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods)

    def _check_pods(self, team: str, tag: str) -> None:
        self._lab.wait(
            f"both regions run only {team} {tag}",
            lambda: all(self._pod_tags(region, team) == [tag] for region in self._lab.regions),
        )

    def _workloads(self) -> dict[str, object]:
        """Return the UID, generation and deletion time of the teams' objects, including their pods."""
        workloads: dict[str, object] = {}
        for region, plane in self._lab.regions.items():
            for item in plane.kubectl.items("namespaces,configmaps,deployments,replicasets,pods", "-A"):
                metadata = item["metadata"]
                team = metadata.get("namespace", metadata["name"])
                if team in _TEAMS:
                    state = [metadata.get(field) for field in ("uid", "generation", "deletionTimestamp")]
                    workloads[f"{region} {item['kind']} {team}/{metadata['name']}"] = state
        return workloads

    def _accepting_old_tokens(self) -> list[str]:
        regions = []
        for region, plane in self._lab.regions.items():
            url = f"{plane.server}/api/v1/namespaces"
            if responds_ok(url, token=self._old_tokens[region], context=plane.ssl_context):
                regions.append(region)
        return regions
