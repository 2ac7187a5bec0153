"""Find the database containers that start a new major version on the volume of the old one."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from charts_py.contract.accessors import mappings, text
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.validation.checks.pods import pod_template

_POSTGRESQL_IMAGES: Final = ("postgres", "postgresql", "postgis")
_EXTENSION_IMAGES: Final = ("pgvector", "pgvecto-rs", "timescaledb", "timescaledb-ha")
"""These images of PostgreSQL have its version in the tag as `pg17`."""
_OTHER_IMAGES: Final = ("mysql", "mariadb", "mongo", "mongodb", "elasticsearch", "opensearch")


class Database(NamedTuple):
    image: Image
    major: int
    is_postgresql: bool
    storage: frozenset[str]
    """One entry for each persistent directory. Equal entries mean the same files."""


def major_upgrades(old: Manifest | None, new: Manifest | None) -> Iterator[tuple[Database, Database]]:
    before = _databases(old)
    if not before:
        return
    for container, database in _databases(new).items():
        previous = before.get(container)
        if previous and previous.major < database.major and previous.storage & database.storage:
            yield previous, database


def _databases(workload: Manifest | None) -> dict[str, Database]:
    """Return the database servers by container. A Job or an init container runs only client tools."""
    pod = pod_template(ObjectId.of(workload), workload) if workload else None
    if pod is None or not pod.long_running:
        return {}
    volumes = {}
    for template in mappings(workload, "spec", "volumeClaimTemplates"):
        name = text(template, "metadata", "name")
        volumes[name] = name
    for volume in mappings(pod.spec, "volumes"):
        if source := volume.get("persistentVolumeClaim") or volume.get("hostPath") or volume.get("nfs"):
            volumes[text(volume, "name")] = text(source, "claimName") or text(source, "path")

    databases = {}
    for container in pod.containers:
        image = Image.parse(text(container.spec, "image"))
        major = _major_version(image)
        if major is None or container.role == "init":
            continue
        variables = {text(each, "name"): text(each, "value") for each in mappings(container.spec, "env")}
        storage = set()
        for mount in mappings(container.spec, "volumeMounts"):
            if source := volumes.get(text(mount, "name")):
                storage.add(f"{source}:{text(mount, 'subPath')}:{variables.get('PGDATA')}")
        is_postgresql = image.program not in _OTHER_IMAGES
        databases[container.name] = Database(image, major, is_postgresql, frozenset(storage))
    return databases


def _major_version(image: Image) -> int | None:
    if image.program in _EXTENSION_IMAGES:
        match = re.search(r"pg(\d{1,3})", image.tag)
        return int(match[1]) if match else None
    return image.major if image.program in (*_POSTGRESQL_IMAGES, *_OTHER_IMAGES) else None
