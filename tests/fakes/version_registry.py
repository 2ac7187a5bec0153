"""A container registry and Helm repository on loopback that serves only versions and digests."""

from __future__ import annotations

import hashlib
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


def digest_of(tag: str) -> str:
    return f"sha256:{hashlib.sha256(tag.encode()).hexdigest()}"


class VersionRegistry(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, versions: dict[str, list[str]]) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.versions = versions
        """The versions of each chart and the tags of each container image, by name."""
        self.refused: list[str] = []
        """The destinations of clients that use this server as their proxy. It forwards nothing."""


class _Handler(BaseHTTPRequestHandler):
    server: VersionRegistry

    def do_GET(self) -> None:
        name, is_tag_list, _ = self.path.removeprefix("/v2/").partition("/tags/list")
        if not self.path.startswith("/"):
            self.do_CONNECT()
        elif self.path == "/index.yaml":
            entries = {}
            for chart, versions in self.server.versions.items():
                entries[chart] = [{"version": version} for version in versions]
            self._respond({"entries": entries})
        elif is_tag_list:
            self._respond({"tags": self.server.versions.get(name, [])})
        else:
            self._respond({})

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_CONNECT(self) -> None:
        self.server.refused.append(self.path)
        self.send_error(403)

    def _respond(self, body: object) -> None:
        self.send_response(200)
        self.send_header("Docker-Content-Digest", digest_of(self.path.rpartition("/")[2]))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_: Any) -> None:
        """Print nothing."""


@contextmanager
def serve_versions(versions: dict[str, list[str]]) -> Iterator[VersionRegistry]:
    with VersionRegistry(versions) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
