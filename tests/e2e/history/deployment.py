"""Merge pull requests into a fleet that Argo CD syncs, and check their outcome."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from charts_py.contract.accessors import value_at
from charts_py.contract.manifest import ObjectId
from tests.e2e.history import cleanup, comparison, faults, sources
from tests.e2e.history.administrator import Administrator
from tests.e2e.history.clusters import Clusters, read_tree, verdicts_by_key
from tests.e2e.history.comparison import Key, Objects, Snapshot
from tests.e2e.history.consent import Ledger, Name
from tests.e2e.history.disturbances import RolloutMonitor
from tests.e2e.history.expected_state import ExpectedState
from tests.e2e.history.invariants import Invariants, version_of
from tests.e2e.history.model import SEPARATE, Fleet, Item, Pace, PullRequest, Region, Target
from tests.e2e.history.pull_requests import FleetRepository
from tests.e2e.history.sources import ADD_ON, Setup
from tests.e2e.history.syncing import Sync, shorten_backoff
from tests.e2e.history.watch import Recorder
from tests.harness import argo
from tests.harness.kubectl import Object
from tests.harness.report import CheckError
from tests.harness.wait import wait_until

_STALL_SECONDS: Final = 90
"""Longer than the backoff of a failed sync."""


@dataclass(kw_only=True)
class _Pending:
    """What has been merged since every region was last in sync.

    Attributes:
        trees: The manifests that the clusters should have after each commit, from the oldest to the newest.
        reviews: The verdicts of each pull request, or None for a commit without a review.
        confirmed: The objects that were waiting when the administrator confirmed a deletion.
        abandoned: The Argo CD objects of a layer whose root Application has been deleted.
    """

    fleets: list[Fleet] = field(default_factory=list)
    trees: dict[str, Objects] = field(default_factory=dict)
    reviews: list[dict[Key, Object] | None] = field(default_factory=list)
    confirmed: set[Key] = field(default_factory=set)
    abandoned: set[Key] = field(default_factory=set)


class Deployment:
    """A fleet that Argo CD syncs.

    Attributes:
        terminates_syncs: Whether the administrator terminates a sync that blocks a newer commit.
        shortens_backoff: Whether Argo CD retries a failed sync early.
        state: The manifests and the live objects when every region was last in sync.
        left: The objects that are no longer in Git, and are expected to stay in the clusters.
        effects: How often each effect has been observed.
    """

    def __init__(
        self, clusters: Clusters, recorder: Recorder, setup: Setup, generator: Path | None = None
    ) -> None:
        self.clusters = clusters
        self.repository = FleetRepository(
            git=clusters.git, setup=setup, charts_url=clusters.charts_url, generator=generator
        )
        self.administrator = Administrator(clusters=clusters, not_installed=setup.not_installed)
        self.ledger = Ledger()
        self.invariants = Invariants()
        self.expected = ExpectedState(repository=self.repository, timeline=self.invariants.timeline)
        self.terminates_syncs = True
        self.shortens_backoff = True
        self.state = Snapshot(tree={}, live={})
        self.left: set[Key] = set()
        self.effects = Counter[str]()
        self._recorder = recorder
        self._monitor = RolloutMonitor()
        self._pending = _Pending()
        self._undelivered: set[Key] = set()
        self._synced_fleet = Fleet(regions=setup.regions)
        self._known = _in_clusters(sources.neighbours(), clusters.region_planes)
        live = clusters.read_live(self._known)
        self._neighbours = {key: live[key] for key in self._known}
        recorder.take_events()

    @property
    def tree(self) -> Objects:
        """The manifests that the clusters should have after the newest commit."""
        return self.expected.tree

    @property
    def newest_commit(self) -> int:
        """The number by which an override can name the newest commit."""
        return len(self.repository.commits) - 1

    def record_push(self, fleet: Fleet) -> None:
        """Follow a commit that the caller has pushed with its own commands. `fleet` describes that commit."""
        self.repository.commits.append(self.clusters.git.head)
        self._record_commit(fleet, None)

    def push_directly(self, fleet: Fleet, release: Path | None = None) -> None:
        """Push a commit without a review. `release` has the code of another NovaCron version."""
        self.repository.push_directly(fleet, release)
        self._record_commit(fleet, None)

    def merge(self, request: PullRequest) -> None:
        """Merge a pull request, let Argo CD proceed at the pace of that request, and check the outcome."""
        with ExitStack() as stack:
            if request.outage:
                stack.enter_context(faults.outage(self.clusters, request.outage, request.fleet.clusters[0]))
            verdicts = self.repository.review(request)
            review = verdicts_by_key(self.repository.root, verdicts)
            self.administrator.prepare_merge(review)
            self.repository.merge(request)
            self.ledger.record_review(verdicts)
            self._record_commit(request.fleet, review)
            if request.crash:
                self.wait_until("Argo CD has noticed the commit", self._has_noticed_commit)
                faults.crash(self.clusters, request.crash)
            if request.outage:
                # The outage lasts beyond the next poll, at which Argo CD could forget the failure.
                self._start_sync(confirms=False, releases=False).rest(2 * self.clusters.poll_seconds)

        self.proceed(request.pace)

    def proceed(self, pace: Pace) -> None:
        if pace == Pace.SYNCED:
            self.sync()
        elif pace != Pace.UNSEEN:
            self.rest(confirms=pace == Pace.HELD)

    def wait_until(self, description: str, probe: Callable[[], bool], seconds: float = 180) -> None:
        """Wait for a state while the continuous checks run. The administrator does nothing."""

        def checked_probe() -> bool:
            for application in self.clusters.applications().values():
                self._attend(application, confirms=False, releases=False)
            return probe()

        wait_until(
            description, checked_probe, seconds=seconds, details=self._describe_applications, interval=1
        )

    def wait_for_override(self, target: Target) -> float:
        """Wait until a target has exactly the objects of its override, and return the seconds that took.

        The administrator confirms deletions, but no sync is terminated and no backoff is shortened.
        """
        started_at = time.monotonic()
        self.administrator.apply_root_files()

        def has_arrived() -> bool:
            is_pinned = False
            for application in self.clusters.applications().values():
                self._attend(application, confirms=True, releases=False, hurries=False)
                if self.expected.target_of(application) == target:
                    revision = value_at(application, "status", "sync", "revision")
                    is_pinned = revision == self.expected.pinned_revision(application)
            return is_pinned and not differences()

        def differences() -> list[str]:
            former, desired = self.expected.possible_objects(target), self.expected.objects_of(target)
            live = self.clusters.read_live(former)
            after = Snapshot(tree=desired, live={key: live[key] for key in former if key in live})
            return list(comparison.differences_from_git(Snapshot(tree=former, live={}), after, self.left))

        def details() -> str:
            return "\n".join([*differences(), self._describe_applications()])

        wait_until(f"{target} runs the commit of its override", has_arrived, details=details, interval=1)
        return time.monotonic() - started_at

    def _describe_applications(self) -> str:
        return "\n".join(argo.describe(app, name) for name, app in self.clusters.applications().items())

    def has(self, region: Region, item: Item) -> bool:
        """Return whether the region's live object is at this version."""
        live = self.invariants.live.get(Name(region.cluster, item.kind, item.path))
        return live is not None and version_of(live) == version_of(sources.manifest(item))

    def _has_noticed_commit(self) -> bool:
        revision = self.clusters.git.head
        applications = self.clusters.applications().values()
        return any(value_at(app, "status", "sync", "revision") == revision for app in applications)

    def rest(self, *, confirms: bool) -> None:
        """Let Argo CD sync as much as it can, and check that nothing happens without consent."""
        self._start_sync(confirms=confirms, releases=False).rest()
        self._check_events()

    def sync(self) -> None:
        """Let every region sync, and compare the clusters with Git and with the predictions of the diff."""
        before, fleet = self.state, self._pending.fleets[-1]
        sync = self._start_sync(confirms=True, releases=self.terminates_syncs)

        def problems() -> list[str]:
            self.state = Snapshot(tree=self.tree, live=self.clusters.read_live(self._known))
            return [*self._differences_from_git(before), *self._wrong_predictions(before)]

        sync.run(problems)
        self._check_events()
        if None not in self._pending.reviews:
            self.effects.update(comparison.observed_effects(before, self.state).values())
            self.effects["deletions confirmed"] += len(self._pending.confirmed)
        self._empty_clusters(self._departed_clusters())
        self.left -= self.tree.keys()
        self._synced_fleet, self._pending = fleet, _Pending()
        self._undelivered = self.expected.undelivered()
        self.ledger.expire([_name(key) for key in self._undelivered])
        self._monitor.expire()
        self.invariants.expire()

    def _record_commit(self, fleet: Fleet, review: dict[Key, Object] | None) -> None:
        root, previous_tree = self.repository.root, self.tree
        tree = read_tree(root, fleet, self.repository.setup.not_installed)
        if ADD_ON in fleet.features:
            tree |= _in_clusters(sources.add_on_objects(), fleet.clusters)
        self.invariants.record_commit(fleet)
        self.expected.record_commit(tree)
        tree = dict(self.tree)
        self._known |= tree
        self.left |= {key for key in previous_tree.keys() - tree.keys() if may_stay(previous_tree[key])}
        moved = fleet.moved_since([self._synced_fleet, *self._pending.fleets][-1])
        first_wave = [cluster for cluster in fleet.clusters if not fleet.clusters_before(cluster)]
        self._monitor.record_commit(first_wave, [(item.kind, item.path) for item in moved])
        self._pending.fleets.append(fleet)
        self._pending.trees[self.clusters.git.head] = tree
        self._pending.reviews.append(review)

    def _start_sync(self, *, confirms: bool, releases: bool) -> Sync:
        self.administrator.apply_root_files()
        removed = set(self.state.tree).union(*self._pending.trees.values()) - self.tree.keys()
        self._pending.abandoned |= self.administrator.delete_root_applications(removed)
        self.left |= self._pending.abandoned
        return Sync(
            clusters=self.clusters,
            revision=self.clusters.git.head,
            attend=partial(self._attend, confirms=confirms, releases=releases),
            pinned_revision=self.expected.pinned_revision,
            stall_seconds=_STALL_SECONDS + 2 * self.clusters.poll_seconds,
        )

    def _attend(self, application: Object, *, confirms: bool, releases: bool, hurries: bool = True) -> None:
        # Judge the earlier events first, so that a confirmation cannot excuse a deletion that preceded it.
        self._check_events()
        self.expected.observe(application)
        waiting = self.administrator.confirm(application, self.expected.trees, self.tree) if confirms else {}
        self._pending.confirmed |= waiting.keys()
        self.ledger.confirmed |= {live["metadata"]["uid"] for live in waiting.values()}
        if releases and not waiting:
            self.administrator.release(application)
        if hurries and self.shortens_backoff:
            shorten_backoff(self.clusters.hub, application)

    def _check_events(self) -> None:
        events = self._recorder.take_events()
        violations = [
            *self.ledger.violations(events),
            *self._monitor.violations(events),
            *self.invariants.violations(events),
        ]
        if violations:
            raise CheckError("\n".join(dict.fromkeys(violations)))

    def _departed_clusters(self) -> set[str]:
        used = {
            cluster for fleet in (self._synced_fleet, *self._pending.fleets) for cluster in fleet.clusters
        }
        return used.difference(self._pending.fleets[-1].clusters)

    def _empty_clusters(self, names: set[str]) -> None:
        """Delete the objects of removed regions, as the guide to managing regions instructs."""
        if names:
            cleanup.delete_made_up_objects([self.clusters.planes[name] for name in names])
            events = self._recorder.take_events()
            elsewhere = [event for event in events if event.cluster not in names]
            if violations := [*self.ledger.violations(elsewhere), *self.invariants.violations(events)]:
                raise CheckError("\n".join(violations))
            self.state = Snapshot(tree=self.tree, live=self.clusters.read_live(self._known))

    def _differences_from_git(self, before: Snapshot) -> Iterable[str]:
        departed = self._departed_clusters()
        others = set(self.left)
        for key, live in self.state.live.items():
            cluster, identity = key
            # Applications that an ApplicationSet or a rollout creates are not files in Git.
            is_generated = identity.kind == "Application" and key not in before.tree
            if is_generated or (cluster in departed and identity.namespace != argo.NAMESPACE):
                others.add(key)
            if identity.kind == "Application" and live["spec"]["destination"].get("name") in departed:
                yield f"{identity}: still exists, although its region has been removed"
        yield from comparison.differences_from_git(before, self.state, others)
        yield from comparison.disturbed(self._neighbours, self.state.live)

    def _wrong_predictions(self, before: Snapshot) -> Iterable[str]:
        reviews = [review for review in self._pending.reviews if review is not None]
        if len(reviews) < len(self._pending.reviews):
            return
        # Git has only the Application of an add-on, so the diff does not list the objects of its chart.
        unpredicted = {
            *_in_clusters(sources.add_on_objects(), self.clusters.planes),
            *self._pending.abandoned,
            *self._undelivered,
            *self.expected.undelivered(),
        }
        observed = comparison.observed_effects(before, self.state)
        unpredicted |= comparison.changed_repeatedly(observed, reviews)
        observed = {key: effect for key, effect in observed.items() if key not in unpredicted}
        verdicts = {key: verdict for review in reviews for key, verdict in review.items()}
        predicted = {key: verdict["effect"] for key, verdict in verdicts.items()}
        announced = {key for key, verdict in verdicts.items() if "confirm" in verdict["words"]}
        fleets = (self._synced_fleet, *self._pending.fleets)
        layouts = {(SEPARATE in fleet.features, fleet.regions) for fleet in fleets}
        yield from comparison.wrong_predictions(observed, predicted, switches_layout=len(layouts) > 1)
        yield from comparison.unconfirmed_deletions(observed, self._pending.confirmed, announced)


def _in_clusters(manifests: Iterable[Object], clusters: Iterable[str]) -> dict[Key, Object]:
    objects = {}
    for manifest in manifests:
        objects |= {(cluster, ObjectId.of(manifest)): manifest for cluster in clusters}
    return objects


def _name(key: Key) -> Name:
    cluster, identity = key
    return Name(cluster, identity.kind, f"{identity.namespace}/{identity.name}".removeprefix("/"))


def may_stay(manifest: Object) -> bool:
    """Return whether an object is meant to stay in the cluster when it is removed from Git."""
    return "Prune=false" in str(manifest["metadata"].get("annotations"))
