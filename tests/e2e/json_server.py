"""An HTTP server on this machine that answers in JSON what a test wants."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Callable
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any


class JsonServer:
    """`answer` gets path and body. What it says is sent, nothing for an empty object, and a 404 for None.
    `certificate` and its key make the server speak TLS. `check` gets the method, path, headers and body,
    and returns a status to reject the request with. The server runs until the context is left."""

    def __init__(
        self,
        respond: Callable[[str, bytes], dict[str, Any] | None],
        certificate: tuple[Path, Path] | None = None,
        check: Callable[[str, str, Message, bytes], int | None] = lambda *_: None,
    ) -> None:
        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self) -> None:
                request_body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                try:
                    rejected = check(self.command, self.path, self.headers, request_body)
                    response = None if rejected else respond(self.path, request_body)
                    code = rejected or (404 if response is None else 200)
                except OSError:
                    # Whom the answer needs is on its way out.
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

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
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
