"""A real API server applies `argocd/install/freezes.yaml` to the writes of a rollout."""

import json
import uuid
from datetime import UTC, datetime, timedelta
from urllib.error import HTTPError
from zoneinfo import ZoneInfo

import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import freezes
from charts_py.contract.settings.freeze import Freeze
from charts_py.resources.argocd.freeze_policy import freeze_policy
from tests.fakes.argocd_hub import APPLICATION_CRD, apply, path_of
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until

pytestmark = pytest.mark.long(seconds=15)

OLD, NEW = ({"targetRevision": digit * 40, "name": digit} for digit in "12")
OVERRIDE = {labels.OVERRIDE: OLD["targetRevision"]}
WEEKLY, DATED = "%a %H:%M", "%Y-%m-%d %H:%M"
DAY = 24 * 60


def freeze(start_minutes, end_minutes, time_format=DATED, zone="UTC", name="holiday"):
    now = datetime.now(ZoneInfo(zone))
    start, end = (f"{now + timedelta(minutes=each):{time_format}}" for each in (start_minutes, end_minutes))
    return Freeze(name=name, start=start, end=end, time_zone=zone)


def application(name, source, periods=(), part="app", **annotations):
    metadata = {
        "name": name,
        "namespace": "default",
        "labels": {labels.PART: part},
        "annotations": freezes.to_annotations(periods) | annotations,
    }
    spec = {"source": source, "destination": {"name": "one"}}
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": metadata, "spec": spec}


def denial(hub, manifest, **options):
    try:
        apply(hub, manifest, **options)
    except HTTPError as error:
        return json.load(error)["message"].rpartition("denied request: ")[2]
    return None


def promote(hub, periods, old=OLD, new=NEW, *, part="app", dry_run=False, **annotations):
    """Return why the API server denies a new revision or source, or None. No `old` means a new region."""
    name = uuid.uuid4().hex
    old, new = ({"targetRevision": each} if isinstance(each, str) else each for each in (old, new))
    if old:
        apply(hub, application(name, old, part=part))
    return denial(hub, application(name, new, periods, part, **annotations), dry_run=dry_run)


@pytest.fixture(scope="module")
def hub():
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(hub.kubectl, [APPLICATION_CRD])
        hub.kubectl.apply(freeze_policy("default"))
        wait_until("the policy is active", lambda: bool(promote(hub, [freeze(-DAY, DAY)])), seconds=60)
        yield hub


@pytest.mark.parametrize("zone", ["UTC", "Pacific/Kiritimati", "America/Los_Angeles", "Asia/Kathmandu"])
@pytest.mark.parametrize("time_format", [WEEKLY, DATED])
@pytest.mark.parametrize(
    ("start", "end", "is_frozen"),
    [
        (0, 70, True),
        (-70, 0, False),
        (70, 80, False),
        # Whatever day it is, one of each pair spans the end of the week.
        (-6 * DAY - 1200, 70, True),
        (-70, 6 * DAY + 1200, True),
        (-6 * DAY - 1200, -70, False),
        (70, 6 * DAY + 1200, False),
    ],
)
def test_policy_and_status_agree_on_when_a_freeze_applies(hub, start, end, is_frozen, time_format, zone):
    period = freeze(start, end, time_format, zone)
    message = f"the environment is frozen by holiday until {period.end} ({zone})"
    assert promote(hub, [period]) == (message if is_frozen else None)
    assert bool(freezes.frozen_at([period], datetime.now(UTC))) == is_frozen


def test_dated_freeze_does_not_return_a_year_later(hub):
    assert promote(hub, [freeze(-367 * DAY, -363 * DAY)]) is None


def test_denial_names_only_the_freezes_that_apply(hub):
    periods = [freeze(DAY, 2 * DAY, name="later"), freeze(-DAY, DAY, WEEKLY, name="weekend")]
    assert promote(hub, periods) == f"the environment is frozen by weekend until {periods[1].end} (UTC)"


@pytest.mark.parametrize(
    ("change", "passes"),
    [
        pytest.param({"old": None}, False, id="new team"),
        pytest.param({"old": "1.0.0", "new": "1.1.0", "part": "add-ons"}, False, id="add-on version"),
        pytest.param({"old": {"helm": {"a": 1}}, "new": {"helm": {}}, "part": "add-ons"}, False, id="values"),
        pytest.param({"new": {**NEW, "name": OLD["name"]}}, True, id="unrelated commit"),
        pytest.param({"old": "main"}, False, id="first pin"),
        pytest.param({"dry_run": True}, True, id="comparison"),
        pytest.param(OVERRIDE, True, id="override"),
    ],
)
def test_freeze_holds_only_a_new_release(hub, change, passes):
    assert (promote(hub, [freeze(-DAY, DAY)], **change) is None) == passes


def test_frozen_region_keeps_the_commit_of_a_removed_override(hub):
    periods, name = [freeze(-DAY, DAY)], uuid.uuid4().hex
    overridden = application(name, {"targetRevision": OLD["targetRevision"]}, periods, **OVERRIDE)
    apply(hub, overridden)
    assert "frozen" in denial(hub, application(name, NEW, periods))


def test_frozen_region_can_report_its_status_but_cannot_move_to_another_cluster(hub):
    name = uuid.uuid4().hex
    apply(hub, application(name, OLD))
    frozen = application(name, OLD, [freeze(-DAY, DAY)])
    apply(hub, frozen)
    assert hub.request(path_of(frozen), {"status": {"sync": {"status": "Synced"}}})["status"]

    frozen["spec"]["destination"] = {"name": "two"}
    assert "frozen" in denial(hub, frozen)
