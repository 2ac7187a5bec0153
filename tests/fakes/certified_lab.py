"""Consensus agents that run as processes and require mutual TLS."""

from __future__ import annotations

import hashlib
import socket
import ssl
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path

import trustme

from dwcp_runtime.consensus.conftest import Lab


class CertifiedLab(Lab):
    """A `Lab` in which each agent has its own certificate directory."""

    def member_args(self, ordinal):
        args = super().member_args(ordinal)
        args.remove("--insecure")
        return [*args, "--tls", str(self.directory(ordinal)), "--force-insecure"]

    def directory(self, ordinal: int) -> Path:
        path = self.root / f"tls{ordinal}"
        path.mkdir(exist_ok=True)
        return path

    def issue(
        self, ca: trustme.CA, *ordinals: int, extra_names: Sequence[str] = (), **times: datetime
    ) -> None:
        """Issue new certificates for these agents.

        `extra_names` are added to each agent's address. `times` may have `not_before` and `not_after`.
        """
        for ordinal in ordinals:
            leaf = ca.issue_cert(f"{self.net}.{ordinal + 1}", *extra_names, **times)
            write_atomically(self.directory(ordinal) / "tls.key", leaf.private_key_pem.bytes())
            write_atomically(
                self.directory(ordinal) / "tls.crt", b"".join(pem.bytes() for pem in leaf.cert_chain_pems)
            )

    def trust(self, *cas: trustme.CA) -> str:
        """Replace the CA bundle of all agents, and return its SHA-256 digest."""
        pem = b"".join(ca.cert_pem.bytes() for ca in cas)
        for ordinal in range(3):
            write_atomically(self.directory(ordinal) / "ca.crt", pem)
        return hashlib.sha256(pem).hexdigest()

    def client_endpoint(self, ordinal: int) -> tuple[str, ssl.SSLContext]:
        context = ssl.create_default_context(cafile=str(self.directory(ordinal) / "ca.crt"))
        context.load_cert_chain(self.directory(ordinal) / "tls.crt", self.directory(ordinal) / "tls.key")
        return self.agent_url(ordinal).replace("http:", "https:"), context

    def serial(self, ordinal: int, port: int) -> str:
        """Return the serial number of the certificate that a port presents."""
        _, context = self.client_endpoint(ordinal)
        host = f"{self.net}.{ordinal + 1}"
        with (
            socket.create_connection((host, port), timeout=5) as connection,
            context.wrap_socket(connection, server_hostname=host) as wrapped,
        ):
            return str(wrapped.getpeercert()["serialNumber"])

    def etcd_pid(self, ordinal: int) -> str:
        return (self.root / str(ordinal) / "etcd.pid").read_text()


def write_atomically(path: Path, content: bytes) -> None:
    """Replace a file atomically, as the kubelet does."""
    new = path.with_suffix(".new")
    new.write_bytes(content)
    new.replace(path)
