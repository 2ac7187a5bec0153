"""Stand in for a pod's program: on each port in the arguments, respond with the caller's mesh identity."""

import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PAUSES_HEADER = "X-Pauses"
"""Lists pauses in seconds. The response body then has one byte after each pause, and no identity."""


class Handler(BaseHTTPRequestHandler):
    def respond(self) -> None:
        if pauses := self.headers.get(PAUSES_HEADER, "").split():
            self.respond_slowly([float(each) for each in pauses])
            return
        # The sidecar sets this header from the client certificate of the mutual TLS connection.
        identity = self.headers.get("X-Forwarded-Client-Cert", "").rpartition("URI=")[2]
        self.send_response(200)
        self.send_header("Content-Length", str(len(identity)))
        self.end_headers()
        self.wfile.write(identity.encode())

    def respond_slowly(self, pauses: list[float]) -> None:
        self.send_response(200)
        self.send_header("Content-Length", str(len(pauses)))
        self.end_headers()
        for seconds in pauses:
            time.sleep(seconds)
            self.wfile.write(b".")

    do_GET = do_PUT = do_POST = do_DELETE = respond  # noqa: N815


if __name__ == "__main__":
    for port in sys.argv[1:]:
        threading.Thread(target=ThreadingHTTPServer(("", int(port)), Handler).serve_forever).start()
    threading.Event().wait()
