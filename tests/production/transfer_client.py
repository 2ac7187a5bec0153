"""Replicate one new disk image after another to the second region's agent, as a user of the API does."""

from __future__ import annotations

import json
import os
import threading
import time
import uuid
from pathlib import Path
from typing import Final

from tests.production.api_clients import ApiClients
from tests.production.fleet import SECOND_REGION

_IMAGE_BYTES: Final = 2 << 20
_INTERVAL_SECONDS: Final = 5


class TransferClient:
    """An accepted job is never submitted again, so a lost or damaged one stops all further arrivals."""

    def __init__(self, api: ApiClients, remote_data: Path) -> None:
        self.arrivals: list[float] = []
        self.waiting_for = ""
        self._api = api
        self._remote_data = remote_data

    def run(self, stop: threading.Event) -> None:
        while not stop.wait(_INTERVAL_SECONDS):
            name, content = f"{uuid.uuid4().hex}.img", os.urandom(_IMAGE_BYTES)
            if self._submit(name, content):
                self._wait_for_arrival(self._remote_data / name, content, stop)

    def _submit(self, name: str, content: bytes) -> bool:
        api = self._api
        upload = "PUT /v1/images/outgoing.img/content"
        if not api.record(upload, lambda: api.call(upload, content)):
            return False
        replicate = "POST /v1/replications"
        job = json.dumps({"image": "outgoing.img", "region": SECOND_REGION, "name": name}).encode()
        return api.record(replicate, lambda: api.call(replicate, job))

    def _wait_for_arrival(self, replica: Path, content: bytes, stop: threading.Event) -> None:
        self.waiting_for = replica.name
        while not stop.wait(0.5):
            if replica.exists() and replica.read_bytes() == content:
                self.arrivals.append(time.monotonic())
                return
