"""A local HTTP server that returns JSON responses defined by a test."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any


class JsonServer:
    """Context manager that serves JSON on a free port.

    Args:
        respond: Receives the path and body, and returns the response. An empty object produces an empty body,
            and None produces a 404.
        certificate: Certificate and key files. If given, the server uses TLS.
        check: Receives the method, path, headers and body. It can return a status code to reject the request.
        host: The address to listen on.
        port: The port to listen on, if its clients cannot be told a free one.
    """

    def __init__(
        self,
        respond: Callable[[str, bytes], dict[str, Any] | None],
        certificate: tuple[Path, Path] | None = None,
        check: Callable[[str, str, Message, bytes], int | None] = lambda *_: None,
        host: str = "127.0.0.1",
        port: int = 0,
    ) -> None:
        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def handle(self) -> None:
                # A client may disconnect at any time, for example when its cluster shuts down.
                with suppress(ConnectionError, ssl.SSLEOFError):
                    super().handle()

            def do_GET(self) -> None:
                request_body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                try:
                    rejected = check(self.command, self.path, self.headers, request_body)
                    response = None if rejected else respond(self.path, request_body)
                    code = rejected or (404 if response is None else 200)
                except OSError:
                    # A server that `respond` depends on is shutting down.
                    response, code = None, 503
                payload = (
                    {"kind": "Status", "status": "Failure", "code": code} if response is None else response
                )
                body = json.dumps(payload).encode() if payload else b""
                self.send_response(code)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            do_POST = do_PUT = do_GET  # noqa: N815

            def log_message(self, *_: object) -> None:
                return

        self._server = ThreadingHTTPServer((host, port), Handler)
        self.port: int = self._server.server_address[1]
        if certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(*certificate)
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)

    def __enter__(self) -> JsonServer:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()
