"""Serve the tutorial's Git repository and registry under their documented names, with TLS and passwords.

The names resolve only inside the sandbox of a run.
"""

from __future__ import annotations

import ssl
from contextlib import ExitStack
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import trustme

from tests.docs.tutorial import ORIGIN, REGISTRY
from tests.fakes.source_server import serve_sources
from tests.harness.argo import Argo
from tests.harness.kubectl import run
from tests.pods.local_cluster import Cluster
from tests.pods.network import BRIDGE_ADDRESS
from tests.publishing.registry import Registry
from tests.repository import git

GIT_HOST: Final = urlsplit(ORIGIN).netloc
GIT_PATH: Final = urlsplit(ORIGIN).path.lstrip("/")
GIT_USER: Final = "ann"
GIT_TOKEN: Final = "tutorial-git-token"
REGISTRY_HOST: Final = REGISTRY.partition("/")[0]
_HTTPS_PORT: Final = 443


def resolve_names(cluster: Cluster, directory: Path) -> None:
    hosts = directory / "hosts"
    existing = Path("/etc/hosts").read_text()
    hosts.write_text(f"{existing}\n127.0.0.1 {GIT_HOST}\n{BRIDGE_ADDRESS} {REGISTRY_HOST}\n")

    # The sandbox and each node have their own mount namespace.
    mount = ("mount", "--bind", str(hosts), "/etc/hosts")
    run(mount)
    for node in cluster.nodes:
        run([*node.enter, *mount])


def start_registry(cluster: Cluster) -> Path:
    """Start an empty registry whose certificate the nodes trust, and return its CA file."""
    # Each node has its own loopback interface, so the registry listens on the bridge.
    registry = Registry.start(
        cluster.supervisor, name=REGISTRY_HOST, address=BRIDGE_ADDRESS, port=_HTTPS_PORT
    )
    for node in cluster.nodes:
        node.trust_registry(REGISTRY_HOST, registry.ca_bundle)
    return registry.ca_bundle


def start_git_server(directory: Path, argo: Argo, stack: ExitStack) -> Path:
    """Serve an empty repository with a certificate that Argo CD trusts, and return its CA file."""
    ca = trustme.CA()
    ca_file = Path(argo.environment["ARGOCD_TLS_DATA_PATH"], GIT_HOST)
    ca.cert_pem.write_to_path(ca_file)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ca.issue_cert(GIT_HOST).configure_cert(tls)

    server = stack.enter_context(serve_sources(directory, tls, port=_HTTPS_PORT))
    server.credentials = f"{GIT_USER}:{GIT_TOKEN}"
    git(directory, "init", "--quiet", "--bare", "--initial-branch=main", GIT_PATH)
    return ca_file
