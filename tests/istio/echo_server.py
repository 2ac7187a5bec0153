"""Stand in for a pod's program: on each port in the arguments, respond with the caller's mesh identity."""

import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    def respond(self) -> None:
        # The sidecar sets this header from the client certificate of the mutual TLS connection.
        identity = self.headers.get("X-Forwarded-Client-Cert", "").rpartition("URI=")[2]
        self.send_response(200)
        self.send_header("Content-Length", str(len(identity)))
        self.end_headers()
        self.wfile.write(identity.encode())

    do_GET = do_PUT = do_POST = do_DELETE = respond  # noqa: N815


if __name__ == "__main__":
    for port in sys.argv[1:]:
        threading.Thread(target=ThreadingHTTPServer(("", int(port)), Handler).serve_forever).start()
    threading.Event().wait()
