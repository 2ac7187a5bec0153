"""Refuse to download while a temporary PVC could get an existing volume or directory."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from charts_py import contexts
from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions import binding
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.inventory import by_name
from charts_py.restore.decisions.progress import Volume


def require_own_directories(cluster: Cluster, downloads: Sequence[Volume]) -> None:
    classes = cluster.storage_classes()
    for download in downloads:
        if problem := binding.class_problem(download, classes):
            raise RestoreError(problem)


def require_reserved(cluster: Cluster, downloads: Sequence[Volume], survivors: Sequence[str] = ()) -> None:
    """Raise RestoreError with the commands that reserve these volumes.

    The description of each of the `survivors` already has a command that reserves it for its own PVC.
    """
    unclaimed = [each for each in cluster.items("persistentvolumes") if "claimRef" not in each["spec"]]
    if not downloads or not unclaimed:
        return

    classes = cluster.storage_classes()
    endangered = [volume for each in downloads for volume in binding.endangered(each, unclaimed, classes)]
    if cache_class := _cache_class(cluster):
        endangered += binding.candidates({"storageClassName": cache_class}, unclaimed, classes)
    if not endangered:
        return

    volume_names = sorted(by_name(endangered))
    lines = [
        f"a download could bind and overwrite the Available PersistentVolume {', '.join(volume_names)}, "
        "which may have data. Reserve each volume, and run the command again:",
    ]
    for name in volume_names:
        is_described = name in survivors
        lines.append(
            f"  for {name}, use the patch above" if is_described else f"  `{binding.reserve_command(name)}`"
        )
    raise RestoreError(contexts.in_advice("\n".join(lines), cluster.context))


def _cache_class(cluster: Cluster) -> str:
    """Return the class of the cache PVC that Velero's node agent gives each download, if it has one."""
    agent = cluster.find("daemonsets.apps", names.VELERO_NODE_AGENT, names.VELERO_NAMESPACE)
    containers = mappings(agent, "spec", "template", "spec", "containers")
    arguments = " ".join(argument for each in containers for argument in texts(each, "args"))
    option = re.search(r"--node-agent-configmap[= ](\S+)", arguments)
    if option is None:
        return ""

    settings = mapping(cluster.find("configmaps", option[1], names.VELERO_NAMESPACE), "data")
    try:
        return text(json.loads(next(iter(settings.values()), "{}")), "cachePVC", "storageClass")
    except ValueError:
        # The node agent cannot use these settings either.
        return ""
