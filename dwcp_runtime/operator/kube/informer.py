"""A copy of all objects of one kind, kept up to date by a watch, whatever the API server does to it."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Mapping
from typing import Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.process import logs

FIRST_PAUSE_SECONDS: Final = 0.2
LONGEST_PAUSE_SECONDS: Final = 15.0

BLIND_SECONDS: Final = 30.0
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
        kube: Kube,
        kind: Kind,
        *,
        changed: Callable[[], None],
        selector: Mapping[str, str] | None = None,
        keep: Callable[[Manifest], Manifest] | None = None,
    ) -> None:
        self.kind = kind
        self.synced = asyncio.Event()
        """Set as soon as the objects are known."""
        self.problem: str | None = None
        """Why the copy may be old; None while it is kept up to date."""
        self._problem_since = 0.0
        self._told = False
        self._pause = FIRST_PAUSE_SECONDS
        self.lists = 0
        self.kube = kube
        self._selector = dict(selector or {})
        self._changed = changed
        self._keep = keep or (lambda found: found)
        self._objects: dict[str, Manifest] = {}

    @property
    def objects(self) -> Mapping[str, Manifest]:
        """What is known now. Don't change the objects."""
        return self._objects

    def blind(self, now: float) -> bool:
        """Whether the copy has been without news for so long that nothing should be said by it. `now`: by the
        clock of the event loop."""
        return self.problem is not None and now - self._problem_since >= BLIND_SECONDS

    def learn(self, written: Manifest) -> None:
        """Take in the answer to an own write. Without it, the next decision would be made on what was there
        before."""
        self._put(written)

    async def write(self, body: Manifest) -> None:
        """Make the object, or change what `body` has of the version that is known. Raises KubeError, with
        status 409 if there is a newer one."""
        name = self._name(body)
        if (known := self._objects.get(name)) is None:
            self.learn(await self.kube.create(self.kind.path, body))
        else:
            version = known["metadata"]["resourceVersion"]
            self.learn(await self.kube.merge(self.kind.one(name), body, version=version))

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
                    await self._rest()
            except KubeError as error:
                if error.status == GONE:
                    # Nothing is wrong: changes were missed, and all objects are read anew.
                    logs.event(_log, "watch-restarted", kind=self.kind.plural)
                elif self.problem is None:
                    self._problem_since = asyncio.get_running_loop().time()
                elif not self._told:
                    # A watch may break by itself every minute, and the next one is as good.
                    logs.event(_log, "watch-failed", level=logging.WARNING, error=str(error))
                    self._told = True
                if error.status != GONE:
                    self.problem = str(error)
            await self._rest()

    async def _rest(self) -> None:
        """Longer each time until there is news, and not all informers at the same time: an API server that
        has just come back has enough to do."""
        await asyncio.sleep(self._pause * random.uniform(0.5, 1.5))
        self._pause = min(self._pause * 2, LONGEST_PAUSE_SECONDS)

    async def _list(self) -> str:
        found: dict[str, Manifest] = {}
        async for page in self.kube.pages(self.kind.path, self._selector):
            # The items of a list say nothing of their kind, the objects of a watch do.
            head = {"apiVersion": page["apiVersion"], "kind": str(page["kind"]).removesuffix("List")}
            found |= {self._name(each): self._keep({**head, **each}) for each in page.get("items") or []}
        self.lists += 1
        self._recovered()
        before, self._objects = self._objects, found
        if not self.synced.is_set() or _versions(before) != _versions(found):
            self.synced.set()
            self._changed()
        return str(page["metadata"]["resourceVersion"])

    async def _watch(self, version: str) -> str:
        """Take in events until the API server ends the watch; the version to go on from."""
        async for event in self.kube.watch(self.kind.path, self._selector, version):
            self._recovered()
            self._pause = FIRST_PAUSE_SECONDS
            seen: Manifest = event["object"]
            version = str(seen["metadata"]["resourceVersion"])
            if event["type"] == "BOOKMARK":
                continue
            name = self._name(seen)
            if event["type"] == "DELETED":
                known = self._objects.get(name)
                if known is None or _version(known) > _version(seen):
                    continue
                del self._objects[name]
                self._changed()
            elif self._put(seen):
                self._changed()
        return version

    def _name(self, of: Manifest) -> str:
        name, namespace = of["metadata"]["name"], of["metadata"].get("namespace")
        return f"{namespace}/{name}" if namespace and self.kind.namespace is None else str(name)

    def _put(self, seen: Manifest) -> bool:
        name = self._name(seen)
        known = self._objects.get(name)
        if known is not None and _version(known) >= _version(seen):
            return False
        self._objects[name] = kept = self._keep(seen)
        # A change of what nobody looks at is none.
        return known is None or _content(known) != _content(kept)

    def _recovered(self) -> None:
        if self.problem is not None:
            if self._told:
                logs.event(_log, "watch-recovered", kind=self.kind.plural)
            self.problem, self._told = None, False
            self._changed()


def without_managers(of: Manifest) -> Manifest:
    """The object without the list of who has written which field, which may be the most of it."""
    metadata = {key: each for key, each in of["metadata"].items() if key != "managedFields"}
    return {**of, "metadata": metadata}


def _content(of: Manifest) -> Manifest:
    return {**of, "metadata": {**of["metadata"], "resourceVersion": ""}}


def _version(of: Manifest) -> int:
    """Versions of one kind grow, and Kubernetes says since 1.35 that they may be compared as numbers."""
    return int(of["metadata"]["resourceVersion"])


def _versions(objects: Mapping[str, Manifest]) -> dict[str, int]:
    return {name: _version(each) for name, each in objects.items()}
