"""A copy of all objects of one kind, kept up to date by a watch, whatever the API server does to it."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Mapping
from typing import Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.process import logs

MIN_BACKOFF_SECONDS: Final = 0.2
MAX_BACKOFF_SECONDS: Final = 15.0

STALE_AFTER_SECONDS: Final = 30.0
"""How long a watch may be broken until what it brought counts as out of date."""

GONE: Final = 410
"""The status by which the API server says that it no longer knows what changed since a version."""

_log = logs.logger("operator")


class Informer:
    """The objects of a kind, by name; those of all namespaces by NAMESPACE/NAME. `selector` narrows them, in
    the words of the API: `labelSelector`, `fieldSelector`. `changed` is called after each change. `keep`:
    what of an object is looked at."""

    def __init__(
        self,
        kube: KubeClient,
        kind: Kind,
        *,
        on_change: Callable[[], None],
        selector: Mapping[str, str] | None = None,
        transform: Callable[[Manifest], Manifest] | None = None,
    ) -> None:
        self.kind = kind
        self.synced = asyncio.Event()
        """Set as soon as the objects are known."""
        self.problem: str | None = None
        """Why the copy may be old; None while it is kept up to date."""
        self._problem_since = 0.0
        self._failure_logged = False
        self._backoff = MIN_BACKOFF_SECONDS
        self.list_count = 0
        self.kube = kube
        self._selector = dict(selector or {})
        self._on_change = on_change
        self._transform = transform or (lambda manifest: manifest)
        self._objects: dict[str, Manifest] = {}

    @property
    def objects(self) -> Mapping[str, Manifest]:
        """What is known now. Don't change the objects."""
        return self._objects

    def is_stale(self, now: float) -> bool:
        """Whether the copy has been without news for so long that nothing should be said by it. `now`: by the
        clock of the event loop."""
        return self.problem is not None and now - self._problem_since >= STALE_AFTER_SECONDS

    def record_write(self, written: Manifest) -> None:
        """Take in the answer to an own write. Without it, the next decision would be made on what was there
        before."""
        self._put(written)

    async def write(self, body: Manifest) -> None:
        """Make the object, or change what `body` has of the version that is known. Raises KubeError, with
        status 409 if there is a newer one."""
        name = self._key(body)
        if (cached := self._objects.get(name)) is None:
            self.record_write(await self.kube.create(self.kind.path, body))
        else:
            version = cached["metadata"]["resourceVersion"]
            self.record_write(await self.kube.merge(self.kind.object_path(name), body, version=version))

    async def read(self) -> None:
        """Know the objects as they are now, without following them. Raises KubeError."""
        await self._list()

    async def run(self) -> None:
        while True:
            try:
                version = await self._list()
                while True:
                    version = await self._watch(version)
                    # An API server in trouble may end watches as soon as they have begun.
                    await self._back_off()
            except KubeError as error:
                if error.status == GONE:
                    # Nothing is wrong: changes were missed, and all objects are read anew.
                    logs.event(_log, "watch-restarted", kind=self.kind.plural)
                elif self.problem is None:
                    self._problem_since = asyncio.get_running_loop().time()
                elif not self._failure_logged:
                    # A watch may break by itself every minute, and the next one is as good.
                    logs.event(_log, "watch-failed", level=logging.WARNING, error=str(error))
                    self._failure_logged = True
                if error.status != GONE:
                    self.problem = str(error)
            await self._back_off()

    async def _back_off(self) -> None:
        """Longer each time until there is news, and not all informers at the same time: an API server that
        has just come back has enough to do."""
        await asyncio.sleep(self._backoff * random.uniform(0.5, 1.5))
        self._backoff = min(self._backoff * 2, MAX_BACKOFF_SECONDS)

    async def _list(self) -> str:
        objects: dict[str, Manifest] = {}
        async for page in self.kube.pages(self.kind.path, self._selector):
            # The items of a list say nothing of their kind, the objects of a watch do.
            type_meta = {"apiVersion": page["apiVersion"], "kind": str(page["kind"]).removesuffix("List")}
            objects |= {
                self._key(each): self._transform({**type_meta, **each}) for each in page.get("items") or []
            }
        self.list_count += 1
        self._mark_recovered()
        previous, self._objects = self._objects, objects
        if not self.synced.is_set() or _versions(previous) != _versions(objects):
            self.synced.set()
            self._on_change()
        return str(page["metadata"]["resourceVersion"])

    async def _watch(self, version: str) -> str:
        """Take in events until the API server ends the watch; the version to go on from."""
        async for event in self.kube.watch(self.kind.path, self._selector, version):
            self._mark_recovered()
            self._backoff = MIN_BACKOFF_SECONDS
            manifest: Manifest = event["object"]
            version = str(manifest["metadata"]["resourceVersion"])
            if event["type"] == "BOOKMARK":
                continue
            name = self._key(manifest)
            if event["type"] == "DELETED":
                cached = self._objects.get(name)
                if cached is None or _version(cached) > _version(manifest):
                    continue
                del self._objects[name]
                self._on_change()
            elif self._put(manifest):
                self._on_change()
        return version

    def _key(self, manifest: Manifest) -> str:
        name, namespace = manifest["metadata"]["name"], manifest["metadata"].get("namespace")
        return f"{namespace}/{name}" if namespace and self.kind.namespace is None else str(name)

    def _put(self, manifest: Manifest) -> bool:
        name = self._key(manifest)
        cached = self._objects.get(name)
        if cached is not None and _version(cached) >= _version(manifest):
            return False
        self._objects[name] = stored = self._transform(manifest)
        # A change of what nobody looks at is none.
        return cached is None or _without_version(cached) != _without_version(stored)

    def _mark_recovered(self) -> None:
        if self.problem is not None:
            if self._failure_logged:
                logs.event(_log, "watch-recovered", kind=self.kind.plural)
            self.problem, self._failure_logged = None, False
            self._on_change()


def without_managed_fields(manifest: Manifest) -> Manifest:
    """The object without the list of who has written which field, which may be the most of it."""
    metadata = {key: each for key, each in manifest["metadata"].items() if key != "managedFields"}
    return {**manifest, "metadata": metadata}


def _without_version(manifest: Manifest) -> Manifest:
    return {**manifest, "metadata": {**manifest["metadata"], "resourceVersion": ""}}


def _version(manifest: Manifest) -> int:
    """Versions of one kind grow, and Kubernetes says since 1.35 that they may be compared as numbers."""
    return int(manifest["metadata"]["resourceVersion"])


def _versions(objects: Mapping[str, Manifest]) -> dict[str, int]:
    return {name: _version(each) for name, each in objects.items()}
