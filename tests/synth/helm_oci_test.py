"""`cdk8s.Helm` renders an OCI chart with the Helm version that the generated pipelines pin."""

import hashlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import cdk8s
import pytest

from charts_py import Region, RegionApp, render
from tests.fakes.source_repositories import chart
from tests.fakes.source_server import SourceServer
from tests.harness.toolchain import BINARIES

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"


def digest(content):
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def registry_files(package):
    """Return the responses of a registry that has only the chart `cache:1.0.0`, by path."""
    files = {}

    def blob(media_type, content):
        files[f"/v2/cache/blobs/{digest(content)}"] = content
        return {
            "mediaType": f"application/vnd.cncf.helm.{media_type}",
            "digest": digest(content),
            "size": len(content),
        }

    config = blob("config.v1+json", b'{"name": "cache", "version": "1.0.0"}')
    layers = [blob("chart.content.v1.tar+gzip", package)]
    manifest = json.dumps({"schemaVersion": 2, "config": config, "layers": layers}).encode()
    return files | {f"/v2/cache/manifests/{name}": manifest for name in ("1.0.0", digest(manifest))}


class Registry(BaseHTTPRequestHandler):
    def do_GET(self):
        content = self.server.files.get(self.path)
        if content is None:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Type", MANIFEST_TYPE)
        self.send_header("Content-Length", str(len(content)))
        self.send_header("Docker-Content-Digest", digest(content))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(content)

    do_HEAD = do_GET  # noqa: N815


@pytest.fixture
def chart_url(tmp_path):
    with SourceServer(tmp_path) as sources, ThreadingHTTPServer(("127.0.0.1", 0), Registry) as registry:
        registry.files = registry_files(sources.add_chart(chart("cache")).read_bytes())
        threading.Thread(target=registry.serve_forever, args=(0.01,), daemon=True).start()
        yield f"oci://127.0.0.1:{registry.server_port}/cache"
        registry.shutdown()


@pytest.mark.tools
def test_oci_chart_yields_only_its_own_objects(chart_url, tmp_path):
    app = RegionApp(Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0"))
    shop = cdk8s.Chart(app, "shop", namespace="shop")
    flags = ["--plain-http", f"--content-cache={tmp_path / 'cache'}"]
    cdk8s.Helm(
        shop,
        "cache",
        chart=chart_url,
        version="1.0.0",
        helm_executable=str(BINARIES / "helm"),
        helm_flags=flags,
    )
    assert [manifest["kind"] for _, manifest in render(shop)] == ["ConfigMap"]
