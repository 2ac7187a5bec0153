"""A local container registry with TLS and password authentication."""

from __future__ import annotations

import ssl
from dataclasses import dataclass
from pathlib import Path

import trustme
import yaml

from tests import worker
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import is_listening

USER, PASSWORD = "releaser", "rehearsal"
_HTPASSWD_LINE = f"{USER}:$2b$05$abcdefghijklmnopqrstuuJJJe5RxCDT7k6nKby9oXQblnVsj3UvG\n"
"""The output of `htpasswd -B` for this user and password."""


@dataclass(frozen=True, kw_only=True)
class Registry:
    """A running registry.

    `host` is the prefix of its image names. `ca_bundle` is a PEM file with the registry's CA and the system's
    trusted CAs.
    """

    host: str
    ca_bundle: Path

    @classmethod
    def start(
        cls, supervisor: Supervisor, *, name: str = "localhost", address: str = "127.0.0.1", port: int = 0
    ) -> Registry:
        """Start a registry with a certificate for the host `name`, by default on a free port."""
        directory, port = supervisor.directory / "registry", port or worker.port()
        directory.mkdir()
        (directory / "htpasswd").write_text(_HTPASSWD_LINE)
        settings = {
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": str(directory / "images")}},
            "http": {
                "addr": f"{address}:{port}",
                "tls": {"certificate": str(directory / "tls.crt"), "key": str(directory / "tls.key")},
            },
            "auth": {"htpasswd": {"realm": "rehearsal", "path": str(directory / "htpasswd")}},
        }
        ca = trustme.CA()
        certificate = ca.issue_cert(name)
        certificate.cert_chain_pems[0].write_to_path(directory / "tls.crt")
        certificate.private_key_pem.write_to_path(directory / "tls.key")
        ca_bundle = directory / "authorities.pem"
        trusted = ssl.get_default_verify_paths().cafile
        ca_bundle.write_bytes(Path(trusted).read_bytes() if trusted else b"")
        ca.cert_pem.write_to_path(ca_bundle, append=True)
        (directory / "config.yaml").write_text(yaml.safe_dump(settings))
        process = supervisor.start("registry", [BINARIES / "registry", "serve", directory / "config.yaml"])
        supervisor.wait_ready(process, lambda: is_listening(port, address))
        return cls(host=f"{name}:{port}", ca_bundle=ca_bundle)
