"""An OTLP/HTTP collector that keeps the received spans in memory."""

from __future__ import annotations

import gzip
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

STATUS_CODE_ERROR = 2
"""The OTLP status code of a failed span."""


@dataclass(frozen=True, kw_only=True)
class Span:
    """The fields of a span that tests check. IDs are hexadecimal."""

    service: str
    region: str
    name: str
    trace: str
    id: str
    parent: str
    seconds: float
    failed: str | None
    attributes: dict[str, object]


class Collector:
    """The spans received so far, and the URL to export them to."""

    def __init__(self) -> None:
        self.spans: list[Span] = []
        self.url = ""

    def named(self, name: str) -> Span:
        """Return the only span with this name."""
        (span,) = [each for each in self.spans if each.name == name]
        return span

    def ingest(self, body: bytes) -> None:
        """Store the spans of one OTLP export request."""
        for resource_spans in ExportTraceServiceRequest.FromString(body).resource_spans:
            resource = {item.key: item.value.string_value for item in resource_spans.resource.attributes}
            for scope in resource_spans.scope_spans:
                for item in scope.spans:
                    attributes = {
                        attribute.key: getattr(attribute.value, attribute.value.WhichOneof("value"))
                        for attribute in item.attributes
                    }
                    failed = item.status.message if item.status.code == STATUS_CODE_ERROR else None
                    self.spans.append(
                        Span(
                            service=resource["service.name"],
                            region=resource.get("cloud.region", ""),
                            name=item.name,
                            trace=item.trace_id.hex(),
                            id=item.span_id.hex(),
                            parent=item.parent_span_id.hex(),
                            seconds=(item.end_time_unix_nano - item.start_time_unix_nano) / 1e9,
                            failed=failed,
                            attributes=attributes,
                        )
                    )


@contextmanager
def collecting() -> Iterator[Collector]:
    """Run a collector on a free port."""
    collector = Collector()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            collector.ingest(
                gzip.decompress(body) if self.headers.get("Content-Encoding") == "gzip" else body
            )
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    collector.url = f"http://127.0.0.1:{server.server_port}"
    thread = Thread(target=server.serve_forever, daemon=True)
    thread.start()
    try:
        yield collector
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
