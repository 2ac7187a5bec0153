"""The risk that the replica store retains fewer recovery points.

The rule reads the policy as the replica store does, from the file that its pod mounts. It therefore sees
patches and overrides, as well as the fleet file's `store.history`.
"""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import integer, mapping, mappings, number, text, texts, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.processes import commands
from charts_py.contract.risks import RiskRule
from charts_py.contract.settings.dwcp import DEFAULT_KEEP_DAILY
from charts_py.contract.version_order import is_older, version_numbers
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import ObjectReview
from charts_py.review.rule_registry import on_apply
from charts_py.review.rules.applications import unreadable_risks
from charts_py.validation.agent_config import agent_settings, why_unreadable

_STATEFUL_SET: Final = "StatefulSet.apps"
_STORE: Final = ObjectId(group="apps", kind="StatefulSet", namespace=names.NAMESPACE, name=names.DWCP_STORE)

_DAILY: Final = "keepDaily"
_DEFAULTS: Final = {"minAgeHours": 0, "keepHourly": 0, _DAILY: DEFAULT_KEEP_DAILY, "keepWeekly": 0}
"""Every key of `store.history`, with its value if it is unset."""

_WEEK_WITHOUT_REFLINKS_SINCE: Final = "4.0.0"
_WITH_REFLINKS: Final = frozenset({"xfs", "btrfs"})


@dataclass(frozen=True, kw_only=True)
class _Retention:
    config_map: ObjectId
    content: str
    history: Mapping[str, Any]
    """Empty if the manifests do not show the file, so that a policy that goes out of sight counts as lost."""
    has_hosts: bool
    has_reflinks: bool
    """False if the manifests do not show the file system of the volume."""
    version: str


@on_apply
def vm_history_shortened(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if review.object.namespace != names.NAMESPACE or not review.is_a("ConfigMap", _STATEFUL_SET):
        return
    old, new = cluster.index(_retentions)
    if old is None or new is None:
        return

    # Report each risk once, although the file and the pod can change together.
    is_same_file = old.config_map == new.config_map
    if old.content != new.content and review.object == (new.config_map if is_same_file else _STORE):
        before, after = why_unreadable(old.content), why_unreadable(new.content)
        yield from unreadable_risks("the replica store's history", before=before, after=after)

    cause = new.config_map if is_same_file and old.history != new.history else _STORE
    if review.object == cause and (losses := _losses(old, new)):
        is_default = number(new.history, _DAILY) is None and not new.has_reflinks
        yield Finding(
            RiskRule.DATA_DELETED,
            f"the replica store deletes older VM recovery points, which no backup has: {'; '.join(losses)}",
            "keep the values of store.history" + (f", and set {_DAILY} explicitly" if is_default else ""),
        )


def _losses(old: _Retention, new: _Retention) -> list[str]:
    losses = {}
    for key, default in _DEFAULTS.items():
        before, after = (integer(side.history, key, default=default) for side in (old, new))
        if after < before:
            losses[key] = f"{key} falls from {before} to {after}"

    # Without reflinks, the default of keepDaily retains less than the same number does if it is set.
    old_daily = number(old.history, _DAILY)
    if number(new.history, _DAILY) is None and not (old.has_reflinks and new.has_reflinks):
        if not _has_default_week(new) and (old_daily or (_has_default_week(old) and old.has_hosts)):
            losses.setdefault(
                _DAILY, f"version {new.version} keeps no daily ones by default without reflinks"
            )
        elif old_daily:
            losses.setdefault(
                _DAILY, "without reflinks, the default daily ones count towards a host's --keep"
            )
    return list(losses.values())


def _has_default_week(retention: _Retention) -> bool:
    """Return whether the store retains daily recovery points by default, on every file system."""
    is_default = number(retention.history, _DAILY) is None
    return is_default and not is_older(retention.version, _WEEK_WITHOUT_REFLINKS_SINCE)


def _retentions(cluster: ClusterChange) -> tuple[_Retention | None, _Retention | None]:
    return _retention(cluster.previous), _retention(cluster.remaining)


def _retention(of_kind: Callable[[str], Iterable[Manifest]]) -> _Retention | None:
    """Return None if the region has no replica store."""
    store = _find(of_kind(_STATEFUL_SET), _STORE)
    if store is None:
        return None

    pod = mapping(store, "spec", "template", "spec")
    container = _named(mappings(pod, "containers"), names.DWCP_CONTAINER)
    name, key = _config_source(pod, container)
    config_map = ObjectId(group="", kind="ConfigMap", namespace=names.NAMESPACE, name=name)
    content = text(_find(of_kind("ConfigMap"), config_map), "data", key)
    config = agent_settings(content)
    tag = Image.parse(text(container, "image")).tag
    return _Retention(
        config_map=config_map,
        content=content,
        history=mapping(config, "history"),
        has_hosts=bool(value_at(config, "hosts")),
        has_reflinks=_has_reflinks(store, of_kind("StorageClass.storage.k8s.io")),
        version=tag if version_numbers(tag) else text(store, "metadata", "labels", labels.VERSION),
    )


def _has_reflinks(store: Manifest, storage_classes: Iterable[Manifest]) -> bool:
    file_systems = {
        text(each, "metadata", "name"): text(each, "parameters", "csi.storage.k8s.io/fstype")
        for each in storage_classes
    }
    templates = mappings(store, "spec", "volumeClaimTemplates")
    used = {file_systems.get(text(each, "spec", "storageClassName")) for each in templates}
    return bool(used) and used <= _WITH_REFLINKS


def _config_source(pod: Mapping[str, Any], container: Mapping[str, Any]) -> tuple[str, str]:
    """Return the name and the key of the ConfigMap with the configuration file, or empty strings."""
    directory, file = posixpath.split(_config_path(container))
    for mount in mappings(container, "volumeMounts"):
        if posixpath.normpath(text(mount, "mountPath")) == directory:
            source = mapping(_named(mappings(pod, "volumes"), text(mount, "name")), "configMap")
            keys = {text(item, "path"): text(item, "key") for item in mappings(source, "items")}
            return text(source, "name"), keys.get(file, file)
    return "", ""


def _config_path(container: Mapping[str, Any]) -> str:
    path = text(_named(mappings(container, "env"), commands.CONFIG_VARIABLE), "value")
    words = [word for argument in texts(container, "args") for word in argument.split("=", 1)]
    for option, value in pairwise(words):
        if option == "--config":
            path = value
    return path


def _find(manifests: Iterable[Manifest], identity: ObjectId) -> Manifest | None:
    return next((each for each in manifests if ObjectId.of(each) == identity), None)


def _named(entries: Iterable[Mapping[str, Any]], name: str) -> Mapping[str, Any]:
    return next((each for each in entries if each.get("name") == name), {})
