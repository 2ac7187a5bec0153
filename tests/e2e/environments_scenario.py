"""Move the teams' changes from staging to production with a real Argo CD: order, approval and rollback."""

from __future__ import annotations

import json
import shlex
import time
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.argocd import records
from tests.e2e.region_scenario import Suite
from tests.e2e.rollout_records import publish_record_schema
from tests.fakes.ordered_fleet import OrderedFleet
from tests.harness import argo
from tests.harness.control_plane import write_kubeconfig
from tests.harness.git_repository import GitRepository
from tests.harness.kubectl import Object
from tests.harness.report import CheckError, Report, check_contains, check_equal
from tests.harness.wait import wait_until
from tests.in_process_cli import novacron_output

_SOAK_SECONDS: Final = 20
_MERGE_SECONDS: Final = 8
"""How often the other team merges. Argo CD sees several of its commits during each soak."""
_ROLLBACK_SECONDS: Final = 60

_POLICY_SECONDS: Final = 3
"""The API server loads new policies once a second."""

_STAGING: Final = ("test",)
_PRODUCTION: Final = ("east", "west")

_FAILING_HOOK: Final = {
    "apiVersion": "batch/v1",
    "kind": "Job",
    "metadata": {
        "name": "smoke",
        "namespace": "default",
        "annotations": {"argocd.argoproj.io/hook": "PostSync"},
    },
    "spec": {
        "activeDeadlineSeconds": 1,  # The clusters have no nodes.
        "template": {
            "spec": {
                "restartPolicy": "Never",
                "containers": [{"name": "test", "image": "registry.example.com/smoke:1"}],
            }
        },
    },
}


def run_environments(suite: Suite, report: Report) -> None:
    steps = {
        "a hub without the policies holds the commit that adds argocd.after": _check_missing_policies,
        "with the policies, production waits for a response from staging after its soak": _check_record,
        "a release and a new team wait for staging's soak, while another team keeps merging": _check_order,
        "a failed hook holds its own team, but no production-only change of another": _check_failed_hook,
        "a rollback in staging keeps an approved release out of production": _check_staging_rollback,
        "an approval covers one change, needs a permission, and outlasts other commits": _check_approval,
        "a rollback in production passes the order and the approval within a minute": _check_rollback,
    }
    with suite.supervisor.scope():
        previous = "environments: Argo CD syncs two environments without an order"
        lab = report.step_with_result(previous, lambda: _start(suite))
        for name, check in steps.items() if lab else ():
            report.step(f"environments: {name}", partial(check, lab), needs=previous)
            previous = f"environments: {name}"


class _Lab:
    """Three regions, of which staging's also runs Argo CD. Each team has one ConfigMap with its release."""

    def __init__(self, suite: Suite) -> None:
        self.directory = suite.supervisor.directory / "environments-fleet"
        self.directory.mkdir()
        self.git = GitRepository(self.directory)
        self.fleet = OrderedFleet.create(self.git.work, url=self.git.url)
        self.clusters = {
            region: suite.start_cluster(f"environments-{region}", controllers=region in _STAGING)
            for region in (*_STAGING, *_PRODUCTION)
        }
        self.hub = self.clusters[_STAGING[0]]
        crds = suite.load_crds({"argoproj.io"}).in_groups({"argoproj.io"})
        self.argo = argo.start_argo(suite.supervisor, self.hub.kubectl, crds, name="environments-argo")
        self.hub.kubectl.apply([argo.cluster_secret(*each) for each in self.clusters.items()])
        self.add_user("admin", self.hub.token)
        self.good_commit = ""

    def add_user(self, name: str, token: str) -> None:
        write_kubeconfig(self.directory / name, "hub", self.hub.server, self.hub.certificate, token)

    def configure(self, staging: dict[str, Any] | None = None, **production: Any) -> None:
        self.fleet.set_environment("staging", _STAGING, soak=f"{_SOAK_SECONDS}s", **(staging or {}))
        self.fleet.set_environment("production", _PRODUCTION, after="staging", **production)

    def install(self, *paths: str) -> None:
        for path in paths:
            file = self.fleet.root / "argocd" / path
            self.hub.kubectl("apply", "--server-side", "--field-manager=novacron", "-f", file)

    def merge(self) -> str:
        novacron_output(self.fleet, "synth")
        return self.git.push("change")

    def run(self, command: str, *, user: str = "admin", code: int = 0) -> str:
        result = self.fleet.novacron(*shlex.split(command)[1:], KUBECONFIG=str(self.directory / user))
        with (self.directory / "transcript.log").open("a") as transcript:  # The guide quotes it.
            transcript.write(f"$ {command}\n{result.stdout}{result.stderr}\n")
        check_equal(f"the exit code of {command}\n{result.stdout}{result.stderr}", code, result.returncode)
        return result.stderr if code else result.stdout

    def pending_change(self, team: str) -> Object:
        """Wait until Argo CD has seen the last commit, and return the change that needs an approval."""
        self.wait_for_denial(team, "")
        output = self.run(f"novacron status --json --environment production --layer app/{team}")
        (change,) = filter(None, (each["approval"] for each in json.loads(output)["rollouts"]))
        return dict(change)

    def applications(self) -> dict[str, Object]:
        return {app["metadata"]["name"]: app for app in self.hub.request(argo.APPLICATIONS)["items"]}

    def syncs(self, region: str, team: str) -> list[Object]:
        environment = "staging" if region in _STAGING else "production"
        application = self.applications().get(
            names.region_application(environment, region, f"app/{team}"), {}
        )
        return list(application.get("status", {}).get("history", []))

    def releases(self, team: str, regions: Sequence[str] = _PRODUCTION) -> list[str | None]:
        path = f"/api/v1/namespaces/default/configmaps?fieldSelector=metadata.name={team}"
        found = (self.clusters[region].request(path)["items"] for region in regions)
        return [items[0]["data"]["value"] if items else None for items in found]

    def runs(self, team: str, release: str, regions: Sequence[str] = _PRODUCTION) -> bool:
        return set(self.releases(team, regions)) == {release}

    def wait(self, description: str, condition: Callable[[], bool], seconds: int = 120) -> None:
        def details() -> str:
            return "\n".join(argo.describe(app, name) for name, app in self.applications().items())

        wait_until(description, condition, seconds=seconds, details=details, interval=1)

    def wait_for_denial(self, team: str, reason: str) -> None:
        """Wait until the hub has denied the last commit to the team's rollout in production."""
        name, commit = names.rollout_application("production", f"app/{team}"), self.git.head

        def is_denied() -> bool:
            rollout = self.applications().get(name, {})
            message = rollout.get("status", {}).get("operationState", {}).get("message", "")
            return argo.operation_revision(rollout) == commit and "denied" in message and reason in message

        self.wait(f"the hub denies {name} with {reason!r}", is_denied)


def _start(suite: Suite) -> _Lab:
    lab = _Lab(suite)
    lab.fleet.set_environment("production", _PRODUCTION)
    for team in ("shop", "search"):
        lab.fleet.release(team, "1")
    lab.merge()
    lab.install("install/argocd-cm.yaml", "install/syncs.yaml", "novacron-app.yaml")
    for team in ("shop", "search"):
        lab.wait(f"every region runs {team}", partial(lab.runs, team, "1", list(lab.clusters)))
    return lab


def _check_missing_policies(lab: _Lab) -> None:
    lab.configure()
    lab.fleet.release("shop", "ordered")
    commit = lab.merge()

    def is_refused() -> bool:
        rollout = lab.applications()[names.rollout_application("production", "app/shop")]
        message = rollout.get("status", {}).get("operationState", {}).get("message", "")
        return argo.operation_revision(rollout) == commit and "tasks are not valid" in message

    def names_the_cause() -> bool:
        output = lab.run("novacron status --environment production --layer app/shop")
        return f"cannot sync its {records.KIND}" in output

    lab.wait("Argo CD refuses to sync the rollout", is_refused)
    lab.wait("status names the cause", names_the_cause)
    lab.wait("staging, which has no gate, runs the release", lambda: lab.runs("shop", "ordered", _STAGING))
    check_equal("the shop's releases", ["1", "1"], lab.releases("shop"))


def _check_record(lab: _Lab) -> None:
    lab.install("install/region-order.yaml", "install/freezes.yaml")
    time.sleep(_POLICY_SECONDS)
    lab.install("install")
    publish_record_schema(lab.hub.kubectl)
    # Both rollouts can be in a backoff of a minute, and the API server takes 30 seconds to find a new CRD.
    lab.wait("production runs the release", lambda: lab.runs("shop", "ordered"), 300)

    path = f"/apis/{records.API_VERSION}/namespaces/{argo.NAMESPACE}/{records.PLURAL}"
    record = lab.hub.request(f"{path}/{names.rollout_application('staging', 'app/shop')}")
    staging = lab.applications()[names.region_application("staging", _STAGING[0], "app/shop")]
    synced, promoted = (lab.syncs(region, "shop")[-1] for region in (_STAGING[0], _PRODUCTION[0]))
    soak_end = datetime.fromisoformat(synced["deployedAt"]) + timedelta(seconds=_SOAK_SECONDS)
    if (refreshed := _applied_at(staging)) < soak_end:
        raise CheckError(f"staging was last refreshed at {refreshed}, before its soak ended at {soak_end}")
    recorded, started = _applied_at(record), datetime.fromisoformat(promoted["deployStartedAt"])
    if not soak_end <= recorded <= started:
        raise CheckError(
            f"the record of {recorded} is not between {soak_end} and production's sync at {started}"
        )
    lab.run("novacron status --wait --timeout 120 --environment staging")


def _applied_at(manifest: Object) -> datetime:
    entries = manifest["metadata"]["managedFields"]
    return max(datetime.fromisoformat(entry["time"]) for entry in entries if entry["operation"] == "Apply")


def _check_order(lab: _Lab) -> None:
    lab.fleet.release("shop", "2")
    lab.fleet.release("wiki", "1")
    lab.good_commit = lab.merge()
    merges = [time.monotonic()]

    def has_arrived() -> bool:
        if time.monotonic() > merges[-1] + _MERGE_SECONDS:
            merges.append(time.monotonic())
            lab.fleet.release("search", str(len(merges)))
            lab.merge()
        return lab.runs("shop", "2") and lab.runs("wiki", "1")

    lab.wait("production runs both releases", has_arrived)
    for team in ("shop", "wiki"):
        staging, production = (lab.syncs(region, team)[-1] for region in (_STAGING[0], _PRODUCTION[0]))
        soak_end = datetime.fromisoformat(staging["deployedAt"]) + timedelta(seconds=_SOAK_SECONDS)
        if datetime.fromisoformat(production["deployStartedAt"]) < soak_end:
            raise CheckError(f"production synced {team} before {soak_end}: {production}")
        if production["revision"] == lab.good_commit:
            raise CheckError(f"the other team merged nothing during the soak of {team}")


def _check_failed_hook(lab: _Lab) -> None:
    staging_syncs = lab.syncs(_STAGING[0], "wiki")
    lab.fleet.release("shop", "3", extra=[_FAILING_HOOK])
    lab.fleet.release("wiki", "2", "production")
    lab.fleet.release("billing", "1", "production")
    lab.merge()
    lab.wait("production runs its own changes", lambda: lab.runs("wiki", "2") and lab.runs("billing", "1"))
    check_equal("the wiki's syncs in staging", staging_syncs, lab.syncs(_STAGING[0], "wiki"))

    def names_the_hook() -> bool:
        output = lab.run("novacron status --environment production --layer app/shop")
        return "staging comes first" in output and "Job smoke" in output

    lab.wait("status names the failed hook", names_the_hook)
    lab.merge()
    lab.wait_for_denial("shop", "staging")
    check_equal("the shop's releases", ["3", "2", "2"], lab.releases("shop", list(lab.clusters)))


def _check_staging_rollback(lab: _Lab) -> None:
    lab.configure(approval=True)
    lab.fleet.release("shop", "4")
    lab.merge()
    lab.wait("staging runs the bad release", lambda: lab.runs("shop", "4", _STAGING))

    lab.configure({"layers": {"app/shop": {"overrides": {_STAGING[0]: lab.good_commit}}}}, approval=True)
    lab.merge()
    lab.run(lab.pending_change("shop")["command"])
    lab.wait("staging is rolled back", lambda: lab.runs("shop", "2", _STAGING), _ROLLBACK_SECONDS)
    lab.merge()
    lab.wait_for_denial("shop", "is under an override")
    check_equal("the shop's releases", ["2", "2"], lab.releases("shop"))


def _check_approval(lab: _Lab) -> None:
    stale = lab.pending_change("shop")
    lab.configure(approval=True)
    lab.fleet.release("shop", "5")
    lab.fleet.release("blog", "1", "production")
    lab.merge()
    change, first_release = lab.pending_change("shop"), lab.pending_change("blog")
    check_equal("the objects", [{"object": "ConfigMap default/shop", "effect": "updated"}], change["objects"])
    check_equal("an earlier approval counts", False, change["approved"])
    check_contains("nothing was approved", lab.run(stale["command"], code=2))
    _add_reader(lab)
    check_contains("cannot patch", lab.run(change["command"], user="reader", code=2))

    def only_lacks_approval() -> bool:
        output = lab.run("novacron status --environment production --layer app/shop", user="reader")
        return f"change {change['change']} needs an approval" in output and change["command"] in output

    lab.wait("staging has proved the release", only_lacks_approval)
    lab.fleet.release("search", "staging only", "staging")
    lab.merge()
    lab.wait_for_denial("shop", "waiting for approval")
    check_equal("the releases", ["2", "2", None, None], [*lab.releases("shop"), *lab.releases("blog")])

    lab.run(change["command"])
    lab.run(first_release["command"])
    lab.merge()
    lab.wait("production runs both releases", lambda: lab.runs("shop", "5") and lab.runs("blog", "1"))
    check_contains("no change of app/shop", lab.run(change["command"], code=2))


def _add_reader(lab: _Lab) -> None:
    kubectl, scope = lab.hub.kubectl, ("-n", argo.NAMESPACE)
    kubectl("create", "serviceaccount", "reader", *scope)
    kubectl("create", "role", "reader", "--verb=get,list", "--resource=applications.argoproj.io", *scope)
    kubectl(
        "create",
        "rolebinding",
        "reader",
        "--role=reader",
        f"--serviceaccount={argo.NAMESPACE}:reader",
        *scope,
    )
    lab.add_user("reader", kubectl("create", "token", "reader", *scope).strip())


def _check_rollback(lab: _Lab) -> None:
    lab.fleet.release("shop", "6", extra=[_FAILING_HOOK])
    lab.merge()
    lab.wait_for_denial("shop", "")

    overrides = dict.fromkeys(_PRODUCTION, lab.good_commit)
    lab.configure(approval=True, layers={"app/shop": {"overrides": overrides}})
    lab.merge()
    lab.wait("production is rolled back", lambda: lab.runs("shop", "2"), _ROLLBACK_SECONDS)
