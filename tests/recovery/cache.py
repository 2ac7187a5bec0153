"""Watch collections of the API server, so that the simulation need not list them in each round."""

from __future__ import annotations

import json
import threading
from contextlib import suppress
from http.client import HTTPException
from urllib.request import Request, urlopen

from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object


class Cache:
    def __init__(self, cluster: ControlPlane) -> None:
        self._cluster = cluster
        self._objects: dict[str, dict[str, Object]] = {}
        self._watches: dict[str, threading.Thread] = {}

    def items(self, path: str) -> list[Object]:
        """Return the collection's objects. As in a real controller, they can be slightly outdated."""
        if path not in self._watches or not self._watches[path].is_alive():
            listed = self._cluster.request(path)
            self._objects[path] = {each["metadata"]["uid"]: each for each in listed["items"]}
            version = listed["metadata"]["resourceVersion"]
            self._watches[path] = threading.Thread(target=self._watch, args=(path, version), daemon=True)
            self._watches[path].start()
        return list(self._objects[path].values())

    def _watch(self, path: str, version: str) -> None:
        """Apply the changes until the API server ends the watch or stops."""
        cluster = self._cluster
        url = f"{cluster.server}{path}?watch=true&resourceVersion={version}"
        request = Request(url, headers={"Authorization": f"Bearer {cluster.token}"})
        with (
            suppress(OSError, HTTPException, json.JSONDecodeError),
            urlopen(request, context=cluster.ssl_context) as lines,
        ):
            for line in lines:
                event = json.loads(line)
                if event["type"] == "ERROR":
                    return
                uid = event["object"]["metadata"]["uid"]
                if event["type"] == "DELETED":
                    del self._objects[path][uid]
                else:
                    self._objects[path][uid] = event["object"]
