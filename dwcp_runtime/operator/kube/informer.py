"""A local cache of the objects of one kind, kept up to date by list and watch despite API server failures."""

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
"""The cache counts as stale once its watch has been broken for this long."""

GONE: Final = 410
"""The HTTP status for a resourceVersion that is too old to watch from."""

_log = logs.logger("operator")


class Informer:
    """Caches the objects of one kind by name, or by `NAMESPACE/NAME` if it covers all namespaces.

    Args:
        on_change: Called after each change.
        selector: Query parameters that restrict the objects: `labelSelector` or `fieldSelector`.
        transform: Reduces an object to the fields that are cached.
    """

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
        """Set after the first list."""
        self.problem: str | None = None
        """The error that may have left the cache out of date, or None while the watch works."""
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
        """Return the cached objects. Callers must not modify them."""
        return self._objects

    def is_stale(self, now: float) -> bool:
        """Return whether the watch has been broken for too long to trust the cache.

        `now` is the event loop time.
        """
        return self.problem is not None and now - self._problem_since >= STALE_AFTER_SECONDS

    def record_write(self, written: Manifest) -> None:
        """Cache the response to our own write, so that the next decision does not use the old object."""
        self._put(written)

    async def write(self, body: Manifest) -> None:
        """Create the object, or merge `body` into the cached version.

        Raises:
            KubeError: The request failed. The status is 409 if the cached version is out of date.
        """
        name = self._key(body)
        if (cached := self._objects.get(name)) is None:
            self.record_write(await self.kube.create(self.kind.path, body))
        else:
            version = cached["metadata"]["resourceVersion"]
            self.record_write(await self.kube.merge(self.kind.object_path(name), body, version=version))

    async def read(self) -> None:
        """List the objects once, without starting a watch."""
        await self._list()

    async def run(self) -> None:
        """List and watch until cancelled. After an error, back off and list again."""
        while True:
            try:
                version = await self._list()
                while True:
                    version = await self._watch(version)
                    # An unhealthy API server may close every watch immediately.
                    await self._back_off()
            except KubeError as error:
                if error.status == GONE:
                    # This is not a failure. Some events were missed, so list all objects again.
                    logs.event(_log, "watch-restarted", kind=self.kind.plural)
                elif self.problem is None:
                    self._problem_since = asyncio.get_running_loop().time()
                elif not self._failure_logged:
                    # Log only the second failure in a row. A healthy watch may break as often as every
                    # minute.
                    logs.event(_log, "watch-failed", level=logging.WARNING, error=str(error))
                    self._failure_logged = True
                if error.status != GONE:
                    self.problem = str(error)
            await self._back_off()

    async def _back_off(self) -> None:
        """Sleep with exponential backoff until the next event resets it.

        The jitter keeps informers from all reconnecting at once to an API server that has just restarted.
        """
        await asyncio.sleep(self._backoff * random.uniform(0.5, 1.5))
        self._backoff = min(self._backoff * 2, MAX_BACKOFF_SECONDS)

    async def _list(self) -> str:
        objects: dict[str, Manifest] = {}
        async for page in self.kube.pages(self.kind.path, self._selector):
            # List items lack `apiVersion` and `kind`, unlike the objects in watch events.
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
        """Process events until the server ends the watch, and return the resourceVersion to resume from."""
        async for event in self.kube.watch(self.kind.path, self._selector, version):
            self._mark_recovered()
            self._backoff = MIN_BACKOFF_SECONDS
            manifest: Manifest = event["object"]
            version = str(manifest["metadata"]["resourceVersion"])
            if event["type"] == "BOOKMARK":
                continue
            name = self._key(manifest)
            cached = self._objects.get(name)
            if cached is not None and _version(cached) > _version(manifest):
                # The response to our own write already cached this change, but did not report it.
                self._on_change()
            elif event["type"] == "DELETED":
                if self._objects.pop(name, None) is not None:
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
        # A change to fields that are not cached does not count.
        return cached is None or _without_version(cached) != _without_version(stored)

    def _mark_recovered(self) -> None:
        if self.problem is not None:
            if self._failure_logged:
                logs.event(_log, "watch-recovered", kind=self.kind.plural)
            self.problem, self._failure_logged = None, False
            self._on_change()


def without_managed_fields(manifest: Manifest) -> Manifest:
    """Return the object without `managedFields`, which can make up most of its size."""
    metadata = {key: each for key, each in manifest["metadata"].items() if key != "managedFields"}
    return {**manifest, "metadata": metadata}


def _without_version(manifest: Manifest) -> Manifest:
    return {**manifest, "metadata": {**manifest["metadata"], "resourceVersion": ""}}


def _version(manifest: Manifest) -> int:
    """Return the resourceVersion as a number, which increases within a kind.

    Kubernetes guarantees this since 1.35. In earlier versions, it is etcd's revision, which increases too.
    """
    return int(manifest["metadata"]["resourceVersion"])


def _versions(objects: Mapping[str, Manifest]) -> dict[str, int]:
    return {name: _version(each) for name, each in objects.items()}
