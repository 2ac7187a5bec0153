"""A fake of the HTTPS server through which KubeVirt exports a VM's disks during a backup."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import trustme

from dwcp_runtime.vms.protect.nbd import Extent


class KubeVirtExport:
    def __init__(self, token: str = "word") -> None:
        self.disks: dict[str, tuple[bytes, Sequence[Extent]]] = {}
        self.token = token
        self.sent = 0
        """The number of disk bytes served."""
        export, ca = self, trustme.CA()
        self.authority = ca.cert_pem.bytes().decode()

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self) -> None:
                query = {key: int(value) for key, (value,) in parse_qs(urlsplit(self.path).query).items()}
                _, name, endpoint = urlsplit(self.path).path.split("/")
                status, body = 401, b""
                if self.headers["x-kubevirt-export-token"] == export.token:
                    past_end = query["offset"] >= len(export.disks[name][0])
                    status, body = (
                        (500, b"") if past_end else (200, export.response_body(name, endpoint, **query))
                    )
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                return

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        ca.issue_cert("127.0.0.1").configure_cert(tls)
        self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)

    def urls(self, name: str) -> tuple[str, str]:
        """Return the URLs of the disk's data and of its extent map."""
        root = f"https://127.0.0.1:{self._server.server_address[1]}/{name}"
        return f"{root}/data", f"{root}/map"

    def response_body(
        self, name: str, endpoint: str, *, offset: int, length: int = 0, page_size: int = 0
    ) -> bytes:
        content, extents = self.disks[name]
        if endpoint == "data":
            self.sent += length
            return content[offset : offset + length]
        remaining = [each for each in extents if each.start + each.length > offset]
        entries = [{"offset": each.start, "length": each.length, "type": each.flags} for each in remaining]
        # Like KubeVirt 1.9 with long lists, omit some extents without indicating it.
        return json.dumps({"extents": entries[:1] + entries[2:3], "next_offset": None}).encode()

    def __enter__(self) -> KubeVirtExport:
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()
