"""A registry that takes images from whoever logs in."""

from __future__ import annotations

import ssl
from dataclasses import dataclass
from pathlib import Path

import trustme
import yaml

from tests import worker
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import listens

USER, PASSWORD = "releaser", "rehearsal"
_LINE = f"{USER}:$2b$05$abcdefghijklmnopqrstuuJJJe5RxCDT7k6nKby9oXQblnVsj3UvG\n"
"""As `htpasswd -B` writes it for that password."""


@dataclass(frozen=True, kw_only=True)
class Registry:
    """A running registry. `host` is what image names begin with, `authorities` a PEM file of who vouches for
    it, and of all that this machine trusts."""

    host: str
    authorities: Path

    @classmethod
    def start(cls, supervisor: Supervisor) -> Registry:
        folder, port = supervisor.folder / "registry", worker.port()
        folder.mkdir()
        (folder / "htpasswd").write_text(_LINE)
        settings = {
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": str(folder / "images")}},
            "http": {
                "addr": f"127.0.0.1:{port}",
                "tls": {"certificate": str(folder / "tls.crt"), "key": str(folder / "tls.key")},
            },
            "auth": {"htpasswd": {"realm": "rehearsal", "path": str(folder / "htpasswd")}},
        }
        authority = trustme.CA()
        certificate = authority.issue_cert("localhost")
        certificate.cert_chain_pems[0].write_to_path(folder / "tls.crt")
        certificate.private_key_pem.write_to_path(folder / "tls.key")
        authorities = folder / "authorities.pem"
        trusted = ssl.get_default_verify_paths().cafile
        authorities.write_bytes(Path(trusted).read_bytes() if trusted else b"")
        authority.cert_pem.write_to_path(authorities, append=True)
        (folder / "config.yaml").write_text(yaml.safe_dump(settings))
        process = supervisor.start("registry", [BINARIES / "registry", "serve", folder / "config.yaml"])
        supervisor.ready(process, lambda: listens(port))
        return cls(host=f"localhost:{port}", authorities=authorities)
