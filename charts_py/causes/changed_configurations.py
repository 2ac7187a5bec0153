"""Find the changed objects behind the new checksum of a workload or a NovaCronRegion."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.causes.line_edits import scalars
from charts_py.contract import labels
from charts_py.contract.accessors import text, value_at
from charts_py.resources.consensus.update_strategy import is_updated_by_operator
from charts_py.review.model import Verdict

_CONFIGURATION_KINDS: Final = ("ConfigMap", "Secret", "SealedSecret", "ExternalSecret")


def changed_configurations(verdicts: Sequence[Verdict]) -> Iterator[tuple[int, Verdict]]:
    """Yield the index of each workload with a new checksum, and each changed object that it reads."""
    by_name: dict[tuple[str, str], list[Verdict]] = {}
    for verdict in verdicts:
        if verdict.object.kind in _CONFIGURATION_KINDS:
            name = text(verdict.new, "spec", "target", "name") or verdict.object.name
            by_name.setdefault((verdict.object.namespace, name), []).append(verdict)
    etcd_clusters = [verdict for verdict in verdicts if is_updated_by_operator(verdict.new)]
    for index, verdict in enumerate(verdicts):
        if any(change.steps[-1:] == (labels.CONSENSUS_CHECKSUM,) for change in verdict.changes):
            for members in etcd_clusters:
                if not set(members.clusters).isdisjoint(verdict.clusters):
                    yield index, members
        if any(change.steps[-1:] == (labels.CONFIG_CHECKSUM,) for change in verdict.changes):
            for name in dict.fromkeys(scalars(value_at(verdict.new, "spec", "template", "spec"))):
                for config in by_name.get((verdict.object.namespace, name), ()):
                    if not set(config.clusters).isdisjoint(verdict.clusters):
                        yield index, config
