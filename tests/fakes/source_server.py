"""A chart repository, a Git server and a file server on one loopback port."""

from __future__ import annotations

import base64
import os
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.fakes.source_repositories import Files, commit, write
from tests.harness.toolchain import BINARIES


class SourceServer(ThreadingHTTPServer):
    """Serves a directory. Git's own `http-backend` answers the requests of Git clients."""

    def __init__(self, directory: Path, port: int = 0) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.directory = directory
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests: list[str] = []
        self.credentials = ""
        """If set, the `USER:PASSWORD` that every request needs."""
        self.truncates = False
        """Whether responses end before their announced length."""

    def add_chart(self, files: Files, repository: str = "charts") -> Path:
        """Package the files of one chart, publish it at `URL/repository`, and return the package."""
        work, published = self.directory / ".work", self.directory / repository
        write(work, files)
        source = work / next(iter(files)).partition("/")[0]
        before = set(published.glob("*.tgz"))
        for arguments in (("package", source, "--destination", published), ("repo", "index", published)):
            subprocess.run([BINARIES / "helm", *map(str, arguments)], check=True, capture_output=True)
        (package,) = set(published.glob("*.tgz")) - before
        return package

    def add_commit(self, repository: str, files: Files) -> str:
        """Commit files to the Git repository at `URL/repository`, and return the commit."""
        return commit(self.directory / repository, files)


class _Handler(SimpleHTTPRequestHandler):
    server: SourceServer

    def __init__(self, request: Any, address: Any, server: SourceServer) -> None:
        super().__init__(request, address, server, directory=str(server.directory))

    def do_GET(self) -> None:
        self.server.requests.append(self.path)
        expected = f"Basic {base64.b64encode(self.server.credentials.encode()).decode()}"
        if self.server.credentials and self.headers["Authorization"] != expected:
            self._respond(401, {"WWW-Authenticate": 'Basic realm="test"', "Content-Length": "0"}, b"")
        elif self.server.truncates and not self.path.endswith("/index.yaml"):
            self._respond(200, {"Content-Length": "1000"}, b"partial")
        elif self.path.endswith(("git-upload-pack", "git-receive-pack")):
            self._run_git()
        else:
            super().do_GET()

    def do_POST(self) -> None:
        self.do_GET()

    def _run_git(self) -> None:
        path, _, query = self.path.partition("?")
        environment = {
            "PATH": os.environ["PATH"],
            "GIT_PROJECT_ROOT": str(self.server.directory),
            "GIT_HTTP_EXPORT_ALL": "1",
            "GIT_PROTOCOL": self.headers.get("Git-Protocol", ""),
            "REQUEST_METHOD": self.command,
            "PATH_INFO": path,
            "QUERY_STRING": query,
            "CONTENT_TYPE": self.headers.get("Content-Type", ""),
            "HTTP_CONTENT_ENCODING": self.headers.get("Content-Encoding", ""),
            # Git accepts a push only from an authenticated user.
            "REMOTE_USER": self.server.credentials.partition(":")[0],
        }
        body = self._read_body()
        command = ["git", "http-backend"]
        output = subprocess.run(command, input=body, env=environment, capture_output=True, check=False).stdout
        head, _, content = output.partition(b"\r\n\r\n")
        headers = dict(line.split(": ", 1) for line in head.decode().splitlines())
        headers["Content-Length"] = str(len(content))
        self._respond(int(headers.pop("Status", "200")[:3]), headers, content)

    def _read_body(self) -> bytes:
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))

        # Git sends a large push in chunks.
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        return body

    def _respond(self, status: int, headers: dict[str, str], content: bytes) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_: Any) -> None:
        """Print nothing, because `SourceServer.requests` has the paths."""


@contextmanager
def serve_sources(
    directory: Path, tls: ssl.SSLContext | None = None, *, port: int = 0
) -> Iterator[SourceServer]:
    directory.mkdir(parents=True, exist_ok=True)
    with SourceServer(directory, port) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
            server.url = server.url.replace("http://", "https://")
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
