"""A real API server applies `argocd/install/region-order.yaml` to the writes of a rollout."""

import json
import uuid
from datetime import UTC, datetime, timedelta
from urllib.error import HTTPError

import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import order, records, releases
from charts_py.fleet.merge import deep_merge
from charts_py.resources.argocd.order_policy import region_order_policy, shard_label
from charts_py.resources.argocd.records import definition
from charts_py.resources.argocd.release_policies import release_policies
from tests.fakes.argocd_hub import APPLICATION_CRD, apply, healthy_status, path_of
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until

pytestmark = pytest.mark.long(seconds=30)

OLD, NEW = "1" * 40, "2" * 40
DEGRADED = {"status": {"health": {"status": "Degraded"}}}
FAILED_EARLIER = {"status": {"operationState": {"phase": "Failed", "syncResult": {"revision": OLD}}}}
SOAK_MINUTES = 10
OVERRIDDEN = {"metadata": {"annotations": {labels.OVERRIDE: NEW}}}
REFRESHED = {"metadata": {"annotations": {labels.REFRESH: None}}}
RECORD = "record"
WITHOUT_MUTATION = "kube-public"
NO_RESPONSE = "a, which has not responded since its soak ended"


def ago(minutes):
    return (datetime.now(UTC) - timedelta(minutes=minutes)).strftime("%Y-%m-%dT%H:%M:%SZ")


def healthy_for(minutes):
    return {"status": {"health": {"lastTransitionTime": ago(minutes)}}}


def record_of(application):
    """Return a record with the source and the order of an Application."""
    record = {"apiVersion": records.API_VERSION, "kind": records.KIND, "spec": {"destination": None}}
    record["metadata"] = {"labels": {labels.REGION: None}}
    return deep_merge(application, record)


class Rollout:
    """One team's rollout. Those of the other tests are its neighbors, and have the same regions and shard."""

    def __init__(self, hub, waves=("a", "b", "c"), soak_minutes=0, part="app", refreshes=False):
        self.hub, self.waves, self.soak_minutes, self.part = hub, waves, soak_minutes, part
        self.team = uuid.uuid4().hex
        self.annotations = {labels.REFRESH: "normal"} if refreshes else {}

    def application(self, region, revision=NEW, **source):
        own_labels = {labels.ENVIRONMENT: "lab", labels.PART: self.part, labels.CHART: self.team}
        return {
            "apiVersion": "argoproj.io/v1alpha1",
            "kind": "Application",
            "metadata": {
                "name": f"{self.team}-{region}",
                "namespace": "default",
                "labels": {**own_labels, **shard_label("lab", "shared"), labels.REGION: region},
                "annotations": order.to_annotations(self.waves, 60 * self.soak_minutes) | self.annotations,
            },
            "spec": {"source": {"targetRevision": revision, **source}, "destination": {"name": region}},
        }

    def runs(self, region, revision=NEW, patch=None, minutes=60):
        """Put a region into a state, without the annotations that would subject it to the policy."""
        application = self.application(region, revision)
        del application["metadata"]["annotations"]
        apply(self.hub, application)
        state = {"status": healthy_status(application, ago(minutes))}
        return self.hub.request(path_of(application), deep_merge(state, patch or {}, keep_nulls=True))

    def applied(self, region, minutes):
        """Backdate the rollout's last write to a region."""
        path = path_of(self.application(region))
        entries = self.hub.request(path)["metadata"]["managedFields"]
        for entry in entries:
            entry["time"] = ago(minutes)
        # The API server ignores a write that changes only these times.
        self.hub.request(path, {"metadata": {"managedFields": entries}, "status": {"backdated": minutes}})

    def denial(self, region, revision=NEW, dry_run=False, **source):
        application = self.application(region, revision, **source)
        try:
            apply(self.hub, record_of(application) if region == RECORD else application, dry_run=dry_run)
        except HTTPError as error:
            message = json.load(error)["message"]
            return message.rpartition(f"waiting for {self.team}-")[2]
        return None

    def promote(self, region, revision=NEW, **options):
        """Return the reason for which the API server denies a new source, or None."""
        wait_for_policy(self.hub)
        return self.denial(region, revision, **options)


def wait_for_policy(hub):
    """Wait until the policy has seen every earlier write. It reads its parameters from a cache."""
    probe = Rollout(hub)
    probe.runs("a", patch=DEGRADED)

    def is_denied():
        return probe.denial("b", uuid.uuid4().hex) == "a, which does not have this commit yet"

    wait_until("the policy denies", is_denied, seconds=60, details=lambda: str(probe.denial("b")))


@pytest.fixture(scope="module")
def hub():
    with Supervisor() as supervisor:
        hub = start_control_plane(supervisor, start_etcd(supervisor), "hub", controllers=False)
        apply_crds(hub.kubectl, [APPLICATION_CRD, definition()])
        probe = Rollout(hub)
        probe.runs("a")
        hub.kubectl.apply(
            [
                *release_policies("default", has_mutating_policies=True),
                *release_policies(WITHOUT_MUTATION, has_mutating_policies=False),
                *region_order_policy("default"),
            ]
        )
        wait_until(
            "the policy is active",
            lambda: str(probe.denial("b", uuid.uuid4().hex)).startswith("a, which"),
            seconds=90,
            details=lambda: str(probe.denial("b", OLD)),
            interval=1,
        )
        yield hub


@pytest.mark.parametrize("is_new", [False, True], ids=["existing", "new"])
@pytest.mark.parametrize(
    ("revision", "patch", "reason"),
    [
        (NEW, {}, None),
        (OLD, {}, "does not have this commit yet"),
        (OLD, {"spec": {"source": {"targetRevision": NEW}}}, "does not have this commit yet"),
        (NEW, {"status": None}, "does not have this commit yet"),
        (NEW, {"operation": {"sync": {}}}, "is syncing"),
        (NEW, {"status": {"sync": {"status": "Unknown"}}}, "is Unknown"),
        (NEW, {"status": {"operationState": {"phase": "Failed"}}}, "failed its last sync"),
        (NEW, FAILED_EARLIER, None),
        (
            NEW,
            FAILED_EARLIER | {"metadata": {"annotations": {labels.HAS_HOOKS: "true"}}},
            "failed its last sync",
        ),
        (NEW, {"status": {"operationState": None, "history": None}}, None),
        (NEW, DEGRADED, "is Degraded"),
        (OLD, OVERRIDDEN, "is under an override"),
        (NEW, OVERRIDDEN, "is under an override"),
    ],
)
def test_third_region_waits_for_the_first_although_the_second_is_healthy(
    hub, is_new, revision, patch, reason
):
    rollout = Rollout(hub)
    rollout.runs("a", revision, patch)
    rollout.runs("b")
    if not is_new:
        rollout.runs("c", OLD)
    assert rollout.promote("c") == (reason and f"a, which {reason}")


def test_dry_run_and_unchanged_source_are_never_denied(hub):
    rollout = Rollout(hub)
    rollout.runs("a", patch=DEGRADED)
    rollout.runs("b", OLD)
    assert rollout.promote("b", dry_run=True) is None
    assert rollout.promote("b", OLD) is None
    hub.request(path_of(rollout.application("b")), DEGRADED)


@pytest.mark.parametrize("label", [labels.ENVIRONMENT, labels.PART, labels.CHART])
def test_region_of_another_rollout_is_not_awaited(hub, label):
    rollout = Rollout(hub)
    rollout.runs("a", patch=DEGRADED | {"metadata": {"labels": {label: "other"}}})
    assert rollout.promote("b") is None


@pytest.mark.parametrize(
    ("waves", "waits"),
    [
        ([["a", "b"]], False),
        ([["a", "c"], ["b"]], True),
        ([["b"], ["a"]], False),
        ([["c"], ["b"]], False),
        ([["a"], ["c"]], True),
        ([["c"]], False),
        ([["aa"], ["b"]], False),
    ],
    ids=["same-wave", "earlier-group", "reordered", "a-lost", "b-lost", "both-lost", "a-renamed"],
)
def test_order_comes_from_the_new_commit(hub, waves, waits):
    rollout = Rollout(hub, waves)
    rollout.runs("a", patch=DEGRADED)
    assert rollout.promote("b") == ("a, which is Degraded" if waits else None)
    assert ("a" in order.earlier_regions(rollout.application("b"))) == waits


def test_add_on_does_not_wait_for_another_chart(hub):
    rollout = Rollout(hub, part="add-ons")
    rollout.runs("a", patch=DEGRADED | {"spec": {"source": {"chart": "velero"}}})
    assert rollout.promote("b", chart="velero") == "a, which is Degraded"
    assert rollout.promote("b", chart="istiod") is None


def test_add_on_waits_until_earlier_regions_have_applied_their_own_values(hub):
    helm = {"valuesObject": {"replicas": 2}}
    rollout = Rollout(hub, part="add-ons")
    first = rollout.runs("a", "2.0.0", {"spec": {"source": {"helm": helm}}})
    rollout.runs("b", "1.0.0")
    assert rollout.promote("b", "1.0.0", helm=helm) == "a, which does not have this commit yet"

    hub.request(path_of(first), {"status": healthy_status(first, ago(0))})
    assert rollout.promote("b", "1.0.0", helm=helm) is None


@pytest.mark.parametrize(
    ("changed", "healthy", "status"),
    [
        (9, 60, {}),
        (15, 9, {}),
        (9, 60, {"history": None}),
        (9, 60, FAILED_EARLIER["status"] | {"history": [{"deployedAt": "2020-01-01T00:00:00Z"}]}),
    ],
    ids=["changed", "recovered", "without-history", "changed-by-failed-sync"],
)
def test_soak_starts_at_the_later_of_the_change_and_the_recovery(hub, changed, healthy, status):
    rollout = Rollout(hub, soak_minutes=SOAK_MINUTES)
    first = rollout.runs(
        "a", patch=deep_merge(healthy_for(healthy), {"status": status}, keep_nulls=True), minutes=changed
    )
    end = order.soak_end({**rollout.application("a"), "status": first["status"]})
    assert rollout.promote("b") == f"a, which soaks until {end:%Y-%m-%dT%H:%M:%SZ}"

    rollout.soak_minutes = 8
    assert rollout.promote("b") is None


def test_soak_ends_by_the_clock_of_the_api_server(hub):
    rollout = Rollout(hub, soak_minutes=SOAK_MINUTES)
    rollout.runs("b", OLD)
    first = rollout.runs("a", minutes=SOAK_MINUTES - 0.05)
    wait_until("the soak has ended", lambda: rollout.promote("b") is None, seconds=60)
    assert datetime.now(UTC) >= order.soak_end({**rollout.application("a"), "status": first["status"]})


def test_commit_that_does_not_change_a_region_adds_no_soak_after_autoscaling_and_self_heal(hub):
    rollout = Rollout(hub, soak_minutes=SOAK_MINUTES)
    rollout.runs("b", OLD)
    rollout.runs(
        "a", patch=deep_merge(healthy_for(0), {"status": {"operationState": {"finishedAt": ago(1)}}})
    )
    assert rollout.promote("b") is None


@pytest.mark.parametrize(("part", "waits"), [("app", False), ("add-ons", True)])
def test_soak_is_not_repeated_if_the_wave_in_between_has_waited_for_it(hub, part, waits):
    rollout = Rollout(hub, soak_minutes=SOAK_MINUTES, part=part)
    rollout.runs("a", patch=healthy_for(0))
    rollout.runs("b")
    assert str(rollout.promote("c")).startswith("a, which soaks" if waits else "None")


@pytest.mark.parametrize(
    ("soak", "changed", "healthy", "remaining_seconds"),
    [
        pytest.param(10, 12, 5, 300, id="healthy after a canary"),
        pytest.param(10, 16, 2, 240, id="autoscaling"),
        pytest.param(10, 21, 2, -30, id="autoscaling after two soaks"),
        pytest.param(60, 121, 2, -30, id="autoscaling after two long soaks"),
        pytest.param(10, 600, 0.5, 60, id="crash loop that is briefly Ready"),
        pytest.param(5, 600, 0, 60, id="late recovery with a short soak"),
    ],
)
def test_restarts_are_limited_but_the_final_part_must_be_healthy(
    hub, soak, changed, healthy, remaining_seconds
):
    rollout = Rollout(hub, soak_minutes=soak)
    earliest = datetime.now(UTC).replace(microsecond=0)
    first = rollout.runs("a", patch=healthy_for(healthy), minutes=changed)
    end = order.soak_end({**rollout.application("a"), "status": first["status"]})

    assert earliest <= end - timedelta(seconds=remaining_seconds) <= datetime.now(UTC)
    expected = f"a, which soaks until {end:%Y-%m-%dT%H:%M:%SZ}" if remaining_seconds > 0 else None
    assert rollout.promote("b") == expected


def soaked_rollout(hub, minutes_ago):
    """Return a rollout whose first region was last refreshed a minute before its soak ended."""
    rollout = Rollout(hub, soak_minutes=SOAK_MINUTES, refreshes=True)
    rollout.runs("b", OLD)
    rollout.applied("b", 600)
    rollout.runs("a", patch={"status": {"reconciledAt": ago(0)}}, minutes=SOAK_MINUTES + minutes_ago)
    rollout.applied("a", minutes_ago + 1)
    return rollout


@pytest.mark.parametrize(("result", "denial"), [("Synced", None), ("Unknown", "a, which is Unknown")])
def test_soak_needs_a_successful_refresh_after_its_end(hub, result, denial):
    rollout = soaked_rollout(hub, minutes_ago=0)
    first = rollout.application("a")
    assert rollout.promote("b") == NO_RESPONSE

    apply(hub, first)
    assert rollout.promote("b") == NO_RESPONSE

    hub.request(path_of(first), REFRESHED | {"status": {"sync": {"status": result}}})
    assert rollout.promote("b") == denial


@pytest.mark.parametrize(("result", "denial"), [("Synced", None), ("Unknown", "a, which is Unknown")])
def test_record_needs_a_successful_refresh_of_the_last_wave_after_its_soak(hub, result, denial):
    rollout = soaked_rollout(hub, minutes_ago=0)
    rollout.waves = ("a",)
    assert rollout.promote(RECORD) == NO_RESPONSE

    apply(hub, rollout.application("a"))
    assert rollout.promote(RECORD) == NO_RESPONSE

    hub.request(path_of(rollout.application("a")), REFRESHED | {"status": {"sync": {"status": result}}})
    assert rollout.promote(RECORD) == denial


def test_hanging_refresh_holds_the_release_but_a_slow_one_does_not(hub):
    rollout = soaked_rollout(hub, minutes_ago=30)
    first = rollout.application("a")
    apply(hub, first)
    rollout.applied("a", 29)
    apply(hub, first)
    assert rollout.promote("b") == NO_RESPONSE

    hub.request(path_of(first), REFRESHED)
    apply(hub, first)
    assert rollout.promote("b") is None


def test_self_heal_that_refreshes_no_earlier_region_does_not_wait_forever(hub):
    assert soaked_rollout(hub, minutes_ago=30).promote("b") is None


def test_rollout_that_requests_no_refresh_needs_no_response(hub):
    rollout = soaked_rollout(hub, minutes_ago=0)
    rollout.annotations = {}
    assert rollout.promote("b") is None


@pytest.mark.parametrize("commit", [OLD, NEW], ids=["rollback", "same commit"])
def test_override_is_admitted_and_its_removal_waits_for_the_soak(hub, commit):
    rollout = Rollout(hub, soak_minutes=SOAK_MINUTES)
    rollout.runs("a", patch=healthy_for(0))
    wait_for_policy(hub)
    overridden = rollout.application("b", commit)
    overridden["metadata"]["annotations"] = {labels.OVERRIDE: commit}
    apply(hub, overridden)
    hub.request(path_of(overridden), {"status": healthy_status(overridden, ago(60))})

    assert rollout.promote("b").startswith("a, which soaks until")
    assert rollout.promote("c") == "b, which is under an override"

    rollout.runs("a")
    assert rollout.promote("b") is None


NO_RELEASE = "which does not have this release yet"
UNPROVED = "staging, which has not proved this release yet"
NEEDS_APPROVAL = "approval; run `novacron status`"


class Environments:
    """One team in `staging`, and in the only region of `production`."""

    def __init__(self, hub, annotations=None, namespace="default"):
        self.hub, self.namespace, self.team = hub, namespace, uuid.uuid4().hex
        self.annotations = {labels.AFTER_RELEASE: "staging-2"} if annotations is None else annotations

    def application(self, environment, region, revision, release):
        application = Rollout(self.hub).application(
            region, revision, **({"name": release} if release else {})
        )
        application["metadata"] |= {
            "name": f"{self.team}-{region}",
            "namespace": self.namespace,
            "annotations": {},
        }
        application["metadata"]["labels"] |= {labels.ENVIRONMENT: environment, labels.CHART: self.team}
        return application

    def staging_proves(self, release="staging-2"):
        apply(self.hub, record_of(self.application("staging", RECORD, NEW, release)))

    def staging_runs(self, release="staging-2", patch=None, *, region="s", revision=NEW, minutes=60):
        self.staging_proves()
        application = self.application("staging", region, revision, release)
        apply(self.hub, application)
        state = {"status": healthy_status(application, ago(minutes))}
        return self.hub.request(path_of(application), deep_merge(state, patch or {}, keep_nulls=True))

    def production_runs(self, release="one", revision=OLD, known=""):
        application = self.application("production", "p", revision, release)
        application["metadata"]["annotations"] = {labels.AFTER_KNOWN: known} if known else {}
        apply(self.hub, application)

    def approve(self, current, new):
        patch = {"metadata": {"annotations": {labels.APPROVED: releases.approval(current, new)}}}
        self.hub.request(path_of(self.application("production", "p", OLD, "")), patch)

    def denial(self, release="two", revision=NEW, dry_run=False):
        application = self.application("production", "p", revision, release)
        application["metadata"]["annotations"] = self.annotations
        if labels.AFTER_RELEASE in self.annotations:
            application["metadata"]["labels"][labels.AFTER] = "staging"
        try:
            apply(self.hub, application, dry_run=dry_run)
        except HTTPError as error:
            return json.load(error)["message"].rpartition("waiting for ")[2].removeprefix(f"{self.team}-")
        return None

    def promote(self, *arguments, **options):
        """Wait until both policies with parameters have seen every earlier write."""
        wait_for_policy(self.hub)
        probe = Environments(self.hub)
        probe.staging_runs()
        wait_until("the mutating policy finds a release", lambda: probe.denial() is None, seconds=60)
        if self.namespace == WITHOUT_MUTATION:
            probe = Environments(self.hub, namespace=WITHOUT_MUTATION)
            probe.staging_proves("staging-1")
            wait_until(
                "the policy sees a record", lambda: probe.denial(uuid.uuid4().hex) == UNPROVED, seconds=60
            )
        return self.denial(*arguments, **options)


@pytest.mark.parametrize("is_new", [False, True], ids=["existing", "new"])
@pytest.mark.parametrize(
    ("release", "patch", "reason"),
    [
        ("staging-2", {}, None),
        ("staging-1", {}, NO_RELEASE),
        ("staging-3", {}, NO_RELEASE),
        ("staging-1", {"spec": {"source": {"name": "staging-2"}}}, NO_RELEASE),
        ("staging-2", {"spec": {"source": {"name": "staging-3"}}}, NO_RELEASE),
        ("staging-2", {"operation": {"sync": {}}}, "which is syncing"),
        ("staging-2", {"status": {"sync": {"status": "OutOfSync"}}}, "which is OutOfSync"),
        ("staging-2", DEGRADED, "which is Degraded"),
        (
            "staging-2",
            FAILED_EARLIER | {"metadata": {"annotations": {labels.HAS_HOOKS: "true"}}},
            "which failed its last sync",
        ),
        ("", OVERRIDDEN, "which is under an override"),
    ],
)
def test_release_waits_for_every_region_of_the_earlier_environment(hub, is_new, release, patch, reason):
    team = Environments(hub)
    team.staging_runs(region="healthy")
    team.staging_runs(release, patch)
    if not is_new:
        team.production_runs()
    assert team.promote() == (reason and f"s, {reason}")


@pytest.mark.parametrize(
    "patch", [{}, {"spec": {"source": {"targetRevision": "4" * 40}}}], ids=["compared", "new"]
)
def test_earlier_environment_may_have_moved_on_to_a_commit_of_another_team(hub, patch):
    team = Environments(hub)
    team.staging_runs(patch=patch, revision="3" * 40)
    team.production_runs()
    assert team.promote() is None


@pytest.mark.parametrize("is_new", [False, True], ids=["existing", "new"])
def test_release_waits_while_the_earlier_environment_has_no_application(hub, is_new):
    team = Environments(hub)
    if not is_new:
        team.production_runs()
    assert team.promote() == UNPROVED
    team.staging_runs()
    assert team.promote() is None


def test_commit_that_leaves_the_release_unchanged_needs_neither_staging_nor_an_approval(hub):
    team = Environments(hub, {labels.AFTER_RELEASE: "staging-2", labels.APPROVAL: releases.EVERY_RELEASE})
    team.staging_runs(patch=DEGRADED)
    team.production_runs()
    assert team.promote("two", dry_run=True) is None
    assert team.promote("one") is None


@pytest.mark.parametrize("namespace", ["default", WITHOUT_MUTATION])
@pytest.mark.parametrize("has_application", [True, False], ids=["healthy in the cache", "being renamed"])
def test_release_waits_for_the_record_of_the_earlier_environment(hub, namespace, has_application):
    team = Environments(hub, namespace=namespace)
    team.production_runs()
    if has_application:
        team.staging_runs()
    team.staging_proves("staging-1")
    assert team.promote() == UNPROVED

    team.staging_runs()
    assert team.promote() is None


def test_application_that_follows_the_branch_is_pinned_only_after_the_gates(hub):
    team = Environments(hub, {labels.AFTER_RELEASE: "staging-2", labels.APPROVAL: releases.EVERY_RELEASE})
    team.production_runs("", "main")
    assert team.promote() == UNPROVED
    team.staging_runs()
    assert team.promote() == NEEDS_APPROVAL
    team.approve("main", "two")
    assert team.denial() is None


def test_release_waits_for_the_soak_of_the_earlier_environment(hub):
    team = Environments(hub, {labels.AFTER_RELEASE: "staging-2", labels.REFRESH: "normal"})
    soak = {"metadata": {"annotations": order.to_annotations([["s"]], 60 * SOAK_MINUTES)}}
    team.production_runs()
    staging = team.staging_runs(patch=deep_merge(soak, healthy_for(1)), minutes=SOAK_MINUTES + 1)
    assert team.promote() == f"s, which soaks until {order.soak_end(staging):%Y-%m-%dT%H:%M:%SZ}"

    team.staging_runs(patch=soak, minutes=SOAK_MINUTES + 1)
    assert team.promote() is None


def test_lost_region_of_the_earlier_environment_is_not_awaited(hub):
    team = Environments(hub, {labels.AFTER_RELEASE: "staging-2", labels.AFTER_LOST: "gone,lost"})
    team.staging_runs("staging-1", DEGRADED, region="lost")
    team.staging_runs()
    assert team.promote() is None


def test_override_that_staging_has_not_received_yet_holds_its_release(hub):
    team = Environments(hub, {labels.AFTER_RELEASE: releases.OVERRIDDEN}, WITHOUT_MUTATION)
    team.production_runs()
    assert team.promote() == "staging, which is under an override"


def test_approval_covers_one_change_at_any_commit(hub):
    team = Environments(hub, {labels.APPROVAL: releases.EVERY_RELEASE})
    team.production_runs("one")
    assert team.promote("two") == NEEDS_APPROVAL

    team.approve("one", "two")
    assert team.denial("three") == NEEDS_APPROVAL
    assert team.denial("two", "3" * 40) is None
    assert team.denial("one") == NEEDS_APPROVAL

    team.production_runs("three")
    assert team.denial("two") == NEEDS_APPROVAL


def test_commit_cannot_approve_itself(hub):
    annotations = {labels.APPROVAL: releases.EVERY_RELEASE, labels.APPROVED: releases.approval("one", "two")}
    team = Environments(hub, annotations)
    team.production_runs("one")
    assert team.promote("two") == NEEDS_APPROVAL


@pytest.mark.parametrize("release", ["one", "two"], ids=["unchanged", "changed"])
@pytest.mark.parametrize("known", [None, "", "dev", "staging"])
def test_without_mutating_policies_only_the_first_wait_needs_an_approval(hub, known, release):
    annotations = {labels.AFTER_RELEASE: "staging-2", labels.APPROVAL: releases.FIRST_RELEASE}
    team = Environments(hub, annotations | {labels.AFTER_KNOWN: "staging"}, WITHOUT_MUTATION)
    if known is not None:
        team.production_runs(known=known)
    assert team.promote(release) == (None if known == "staging" else NEEDS_APPROVAL)

    if known is not None:
        team.approve("one", release)
        assert (team.denial(release), team.denial("three")) == (None, None)
