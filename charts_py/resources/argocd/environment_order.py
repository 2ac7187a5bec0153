"""Make the first wave of a rollout wait for the earlier environment, and for an approval.

Later waves follow the first one, so a newer release in the earlier environment does not strand them.
`order_policy.py` and `release_policies.py` enforce the annotations.

All environments of a chain use the first one's shard. While the earlier environment has an override, every
wave waits for the release `overridden`, which no record has. An ordered layer needs an approval for its first
release if the hub lacks the mutating policies. The gates apply only to a write that changes the release.

If another team merges, or a commit changes only staging, production keeps running, and a soak of another
layer continues. A commit that changes only production proceeds if the layer is healthy in staging, which
starts no new soak. If the layer changes again, production waits for the newer change. If only staging
changes, a rollout that has passed its first wave continues.
"""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from charts_py.contract import labels, names
from charts_py.contract.argocd import gate_file, order, releases
from charts_py.contract.argocd.records import FILE as RECORD_FILE
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.repository import ARGOCD
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment, earlier_environments
from charts_py.resources.argocd import records, rollout
from charts_py.resources.argocd.deployed import ADOPTED
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.resources.argocd.order_policy import shard_label


class EnvironmentOrder:
    """What the layers of a fleet wait for, apart from the earlier regions of their own environment."""

    def __init__(self, environments: Sequence[Environment], layers: Iterable[RegionLayer]) -> None:
        self._environments = {environment.name: environment for environment in environments}
        self._layers = group_by(layers, lambda layer: (layer.region.environment, layer.name))
        self._parts_with_records = {
            layer.partition("/")[0]
            for environment, layer in self._layers
            if self.has_releases(environment, layer)
        }

    def has_releases(self, environment: str, layer: str) -> bool:
        """Return whether a layer needs the IDs of its releases, and therefore a rollout."""
        return self._is_awaited(environment) or self._is_gated(environment, layer)

    def has_records(self, part: str) -> bool:
        """Return whether a rollout of this layer, or of one of its charts, writes a record."""
        return part in self._parts_with_records

    def has_gate_file(self, layer: RegionLayer) -> bool:
        """Return whether a gated layer's Application may still follow the branch."""
        return ADOPTED in layer.handovers and self._is_gated(layer.region.environment, layer.name)

    def _is_awaited(self, environment: str) -> bool:
        return any(other.argocd.after == environment for other in self._environments.values())

    def _is_gated(self, environment: str, layer: str) -> bool:
        argocd = self._environments[environment].argocd
        return argocd.after is not None or argocd.needs_approval(layer) or bool(argocd.freezes)

    def _awaited_layers(self, environment: str, layer: str) -> list[RegionLayer]:
        """Return the layer in each region of the earlier environment, or [] if it does not wait."""
        after = self._environments[environment].argocd.after
        if after not in self._environments:
            return []
        lost = self._environments[after].argocd.lost_regions
        earlier = [each for each in self._layers.get((after, layer), ()) if each.region.name not in lost]
        # A removal from both environments is a release like any other.
        is_removed = not any(each.objects for each in self._layers[environment, layer])
        return earlier if is_removed or any(each.objects for each in earlier) else []

    def annotate(self, applications: Sequence[Manifest], layers: Sequence[RegionLayer]) -> None:
        """Change the Applications of one rollout in place. Each belongs to one of the `layers`."""
        environment, name = self._environments[layers[0].region.environment], layers[0].name
        if not self.has_releases(environment.name, name):
            return

        first_environment = [environment, *earlier_environments(environment, self._environments)][-1]
        awaited = self._awaited_layers(environment.name, name)
        is_rolled_back = any(each.override for each in awaited)
        for application, layer in zip(applications, layers, strict=True):
            metadata = application["metadata"]
            metadata["labels"] |= shard_label(first_environment.name, name)
            if awaited and not environment.argocd.has_mutating_policies:
                # Every region has it, so that neither an override nor a lost region asks for an approval.
                metadata["annotations"][labels.AFTER_KNOWN] = awaited[0].region.environment
            if layer.override:
                # Otherwise the approval for ending one override would also end an identical later one.
                metadata["annotations"][labels.APPROVED] = "none"
                continue

            application["spec"]["source"]["name"] = rollout.release_reference(environment.name)
            if self.has_gate_file(layer):
                application["spec"]["source"]["directory"]["exclude"] = gate_file.NAME
            is_first = not order.earlier_regions(application)
            if awaited and (is_first or is_rolled_back):
                earlier = self._environments[awaited[0].region.environment]
                metadata["labels"][labels.AFTER] = earlier.name
                metadata["annotations"] |= _after_annotations(earlier, is_rolled_back=is_rolled_back)
            if is_first:
                metadata["annotations"] |= _approval_annotations(
                    environment.argocd, name, waits=bool(awaited)
                )

    def record_file(
        self, applications: Sequence[Manifest], layers: Sequence[RegionLayer]
    ) -> dict[str, list[Manifest]]:
        """Return the record of a rollout whose Applications are annotated, by its path in `argocd/`."""
        environment, name = layers[0].region.environment, layers[0].name
        if not self.has_releases(environment, name):
            return {}
        record = records.rollout_record(
            self._environments[environment].argocd,
            names.rollout_application(environment, name),
            applications,
            is_gated=self._is_gated(environment, name),
            is_awaited=self._is_awaited(environment),
        )
        return {f"{rollout.directory(environment, name)}/{RECORD_FILE}": [record]}

    def release_programs(self, files: Mapping[str, Sequence[str]]) -> dict[str, str]:
        """Return the programs that compute the releases' IDs, by their paths in `argocd/`.

        `files` has the paths of the manifests in the repository, by `RegionLayer.directory`.
        """
        programs = {}
        for (environment, name), layers in self._layers.items():
            if self.has_releases(environment, name):
                directory = rollout.directory(environment, name)
                paths = sorted(chain.from_iterable(files.get(layer.directory, ()) for layer in layers))
                root = posixpath.join(*[".."] * len(f"{ARGOCD}/{directory}".split("/")))
                programs[f"{directory}/{releases.FILE}"] = releases.to_jsonnet(
                    f"{root}/{each}" for each in paths
                )
        return programs


def _after_annotations(earlier: Environment, *, is_rolled_back: bool) -> dict[str, str]:
    # The earlier environment can get its override after this rollout has seen the same commit.
    release = releases.OVERRIDDEN if is_rolled_back else rollout.release_reference(earlier.name)
    annotations = {labels.AFTER_RELEASE: release}
    if earlier.argocd.lost_regions:
        annotations[labels.AFTER_LOST] = ",".join(earlier.argocd.lost_regions)
    return annotations


def _approval_annotations(argocd: ArgoCd, layer: str, *, waits: bool) -> dict[str, str]:
    if argocd.needs_approval(layer):
        return {labels.APPROVAL: releases.EVERY_RELEASE}
    if waits and not argocd.has_mutating_policies:
        # Only a mutating policy can tell that the earlier environment has no record yet.
        return {labels.APPROVAL: releases.FIRST_RELEASE}
    return {}
