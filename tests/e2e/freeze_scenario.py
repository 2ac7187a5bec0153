"""Freeze each of two environments in turn with a real Argo CD: `staging` has one region, `production` two."""

from __future__ import annotations

import json
import os
import time
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, Final
from zoneinfo import ZoneInfo

import yaml

from charts_py.contract import labels, names
from charts_py.contract.accessors import text, value_at
from tests.e2e.history.clusters import chart_repository
from tests.e2e.region_scenario import Suite
from tests.e2e.rollout_records import publish_record_schema
from tests.e2e.teams_scenario import TeamsContext
from tests.fakes.team_fleet import TeamFleet, config_map, fleet_file
from tests.harness import argo
from tests.harness.git_repository import GitRepository
from tests.harness.report import CheckError, Report, check_contains, check_equal
from tests.harness.toolchain import BINARIES
from tests.in_process_cli import novacron_output

_REGIONS: Final = {"staging": ("test",), "production": ("one", "two")}
_ZONE: Final = "Pacific/Auckland"
_WEEKLY: Final = "%a %H:%M"
_DATED: Final = "%Y-%m-%d %H:%M"
_ADD_ON: Final = "vertical-pod-autoscaler"
_PROMISED_SECONDS: Final = 60
_ALWAYS_CLOSED: Final = {"kind": "deny", "schedule": "* * * * *", "duration": "1h", "applications": ["*"]}


@dataclass(frozen=True, kw_only=True)
class _Lab(TeamsContext):
    charts_url: str
    commits: dict[str, str] = field(default_factory=dict)
    """The commit of each of the shop's releases."""

    def configure(self, environment: str, *, add_on: str, **argocd: Any) -> None:
        settings = {"repository": self.charts_url, "values": {_ADD_ON: {"release": add_on}}}
        file = fleet_file(
            url=self.git.url,
            applications="separate",
            environment=environment,
            regions=_REGIONS[environment],
            addOns={"verticalPodAutoscaler": settings},
        )
        data = yaml.safe_load(file)
        data["argocd"] |= argocd
        self.fleet.write(f"fleet/{environment}.yaml", yaml.safe_dump(data))

    def release(self, value: str, team: str = "shop") -> None:
        """Push a release of a team to all environments, together with any other edit."""
        manifest = yaml.safe_dump(config_map("default", team, value))
        self.fleet.write(f"fleet/manifests/_all/{team}/objects.yaml", manifest)
        novacron_output(self.fleet, "synth")
        self.commits[value] = self.git.push("change")

    def value(self, region: str, team: str = "shop") -> str:
        return text(self.clusters[region].find("configmap", team, "-n", "default"), "data", "value")

    def wait_for_value(self, region: str, value: str, team: str = "shop") -> None:
        self.wait(f"{team} runs {value} in {region}", lambda: self.value(region, team) == value)

    def add_on(self, environment: str, region: str) -> Any:
        return self.argo.applications().get(names.region_application(environment, region, _ADD_ON))

    def wait_for_add_on(self, environment: str, region: str, release: str) -> None:
        def is_installed() -> bool:
            application = self.add_on(environment, region)
            return _release_of(application) == release and argo.is_settled(application)

        self.wait(f"the add-on has release {release} in {region}", is_installed)

    def wait_for_denial(self, parent: str, message: str) -> None:
        self.wait(
            f"{parent} reports {message!r}",
            lambda: message in argo.describe(self.argo.applications().get(parent), parent),
        )

    def status(self, *options: str) -> str:
        environment = {**self.argo.kubectl.environment, "PATH": f"{BINARIES}{os.pathsep}{os.environ['PATH']}"}
        result = self.fleet.novacron("status", *options, **environment)
        check_equal(f"exit code after:\n{result.stdout}{result.stderr}", 0, result.returncode)
        return result.stdout


def run_freezes(suite: Suite, report: Report) -> None:
    steps = {
        "freezes: the first freeze holds its own commit, and keeps the Applications": _check_first_freeze,
        "freezes: a weekly freeze holds teams and add-ons, and no other environment": _check_weekly,
        "freezes: self-heal continues": _check_self_heal,
        "freezes: lifting a freeze frees everything that waited": _check_lifting,
        "freezes: a dated freeze stops a rollout that is under way": _check_running_rollout,
        "freezes: an override passes within a minute": _check_override,
        "freezes: status names a user's sync window": _check_sync_window,
    }
    with suite.supervisor.scope(), ExitStack() as stack:
        previous = "freezes: Argo CD syncs two environments"
        lab = report.step_with_result(previous, lambda: _start(suite, report, stack))
        for name, check in steps.items() if lab else ():
            report.step(name, partial(check, lab), needs=previous)
            previous = name


def _freeze(name: str, time_format: str, start_days: int = -1) -> dict[str, str]:
    """Return a freeze of two days. By default, it has started yesterday."""
    start = datetime.now(ZoneInfo(_ZONE)) + timedelta(days=start_days)
    times = {"start": start, "end": start + timedelta(days=2)}
    return {"name": name, "timeZone": _ZONE} | {key: f"{each:{time_format}}" for key, each in times.items()}


def _release_of(add_on: Any) -> Any:
    return value_at(add_on, "spec", "source", "helm", "valuesObject", "release")


def _start(suite: Suite, report: Report, stack: ExitStack) -> _Lab:
    directory = suite.supervisor.directory / "freezes-fleet"
    directory.mkdir()
    git = GitRepository(directory)
    fleet = TeamFleet.create(git.work, url=git.url)
    (fleet.root / "fleet/lab.yaml").unlink()
    regions = [region for each in _REGIONS.values() for region in each]
    # Argo CD prunes in the foreground, so the hub needs the garbage collector.
    planes = {
        each: suite.start_cluster(f"freezes-{each}", controllers=each == regions[0]) for each in regions
    }
    hub = planes[regions[0]].kubectl
    crds = suite.load_crds({"argoproj.io"}).in_groups({"argoproj.io"})
    lab = _Lab(
        fleet=fleet,
        git=git,
        argo=argo.start_argo(suite.supervisor, hub, crds, name="freezes-argo"),
        clusters={region: plane.kubectl for region, plane in planes.items()},
        charts_url=stack.enter_context(chart_repository(suite.supervisor.directory / "freezes-charts")),
    )
    hub.apply([argo.cluster_secret(region, plane) for region, plane in planes.items()])
    report.simulated["Helm chart of the add-on"] = "a stand-in with two objects"

    for environment in _REGIONS:
        lab.configure(environment, add_on="1")
    lab.release("1")
    for path in ("install", "novacron-app.yaml", "novacron-add-ons.yaml"):
        lab.apply(f"argocd/{path}")
    publish_record_schema(hub)
    lab.wait_for_value("test", "1")
    lab.wait_for_add_on("staging", "test", "1")
    return lab


def _check_first_freeze(lab: _Lab) -> None:
    """The region follows the branch, so it would sync the commit before any policy saw it."""
    shop, parent = (
        names.region_application("staging", "test", "app/shop"),
        names.add_ons_application("staging"),
    )

    def uids() -> list[str]:
        return [
            each["metadata"]["uid"] for each in (lab.argo.application(shop), lab.add_on("staging", "test"))
        ]

    before = uids()
    lab.configure("staging", add_on="1", freezes=[_freeze("weekend", _WEEKLY)])
    lab.release("held")
    lab.wait_for_denial(names.rollout_application("staging", "app/shop"), "frozen by weekend")
    # Argo CD ignores a failed comparison for three minutes, unless it follows a refresh.
    lab.argo.kubectl("annotate", "application", shop, "-n", argo.NAMESPACE, f"{labels.REFRESH}=hard")
    lab.wait_for_denial(shop, "waits until its rollout passes")
    check_equal("the release in staging", "1", lab.value("test"))

    lab.configure("staging", add_on="1", freezes=[_freeze("future", _DATED, start_days=1)])
    lab.release("1")
    lab.wait(
        "the region is pinned",
        lambda: text(lab.argo.application(shop), "spec", "source", "targetRevision") == lab.commits["1"],
    )
    lab.argo.wait_until_settled([shop, parent], seconds=120, revision=lab.commits["1"])
    check_equal("the Applications", before, uids())


def _check_weekly(lab: _Lab) -> None:
    weekend = _freeze("weekend", _WEEKLY)
    lab.configure("staging", add_on="2", freezes=[weekend])
    lab.configure("production", add_on="2", freezes=[])
    lab.fleet.write(
        "fleet/manifests/_all/search/objects.yaml", yaml.safe_dump(config_map("default", "search"))
    )
    lab.release("2")
    lab.wait_for_value("two", "2")
    lab.wait_for_value("two", "1", "search")
    lab.wait_for_add_on("production", "two", "2")

    rollouts = [names.rollout_application("staging", layer) for layer in ("app/shop", "app/search")]
    for parent in (*rollouts, names.add_ons_application("staging")):
        lab.wait_for_denial(parent, f"frozen by weekend until {weekend['end']} ({_ZONE})")
    running = lab.value("test"), lab.value("test", "search"), _release_of(lab.add_on("staging", "test"))
    check_equal("the releases in staging", ("1", "", "1"), running)

    output = lab.status()
    check_contains("staging is frozen by weekend until ", output)
    check_contains(f"staging/add-ons waits for novacron-staging-test-{_ADD_ON}", output)
    check_equal("production is frozen", False, "production is frozen" in output)


def _check_self_heal(lab: _Lab) -> None:
    lab.clusters["test"]("delete", "configmap", "shop", "-n", "default")
    lab.wait_for_value("test", "1")


def _check_lifting(lab: _Lab) -> None:
    """The same commit starts the soak of the next step."""
    lab.configure("staging", add_on="2")
    lab.configure("production", add_on="2", soak="1h", freezes=[_freeze("future", _DATED, start_days=1)])
    lab.release("3")
    lab.wait_for_value("test", "3")
    lab.wait_for_value("test", "1", "search")
    lab.wait_for_add_on("staging", "test", "2")


def _check_running_rollout(lab: _Lab) -> None:
    """The commit also removes the soak, so that only the freeze holds the second region."""
    rollout = names.rollout_application("production", "app/shop")
    lab.wait_for_value("one", "3")
    holiday = _freeze("holiday", _DATED)
    lab.configure("production", add_on="2", freezes=[holiday])
    lab.release("3")
    lab.wait_for_denial(rollout, f"frozen by holiday until {holiday['end']}")
    check_equal("the release in the second region", "2", lab.value("two"))

    rollouts = json.loads(lab.status("--json", "--environment=production"))["rollouts"]
    (entry,) = (each for each in rollouts if each["layer"] == "app/shop")
    awaited = names.region_application("production", "two", "app/shop")
    check_equal("the awaited Application", awaited, entry["waiting_for"]["application"])
    end = datetime.fromisoformat(holiday["end"]).replace(tzinfo=ZoneInfo(_ZONE)).astimezone(UTC)
    check_equal("the freeze", {"names": ["holiday"], "until": f"{end:%Y-%m-%dT%H:%M:%SZ}"}, entry["freeze"])


def _check_override(lab: _Lab) -> None:
    place = ("--environment=production", "--layer=app/shop", "--region=one")
    novacron_output(lab.fleet, "override", *place, f"--commit={lab.commits['2']}")
    novacron_output(lab.fleet, "synth")
    lab.git.push("roll back")
    pushed = time.monotonic()
    lab.wait_for_value("one", "2")
    if (seconds := time.monotonic() - pushed) > _PROMISED_SECONDS:
        raise CheckError(f"the override took {seconds:.0f} seconds, including one poll of Git")


def _check_sync_window(lab: _Lab) -> None:
    layers = {"app/shop": {"project": {"spec": {"syncWindows": [_ALWAYS_CLOSED]}}}}
    lab.configure("staging", add_on="2", layers=layers)
    lab.release("3")
    project = ("appproject", names.layer_project("staging", "app/shop"), "-n", argo.NAMESPACE)
    lab.wait("the sync window exists", lambda: "syncWindows" in lab.argo.kubectl.get(*project)["spec"])

    lab.release("4")
    shop = names.region_application("staging", "test", "app/shop")
    lab.wait_for_denial(shop, f"OutOfSync Healthy at {lab.commits['4'][:8]}")
    output = lab.status("--environment=staging", "--layer=app/shop")
    check_contains(f"a sync window of the AppProject {project[1]} stops its sync without an end", output)
