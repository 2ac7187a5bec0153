"""The address of the Kubernetes API server and a pod's service account credentials for it."""

from __future__ import annotations

import ssl
from collections.abc import Hashable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.process.file_stamp import stamp

SERVICE_ACCOUNT_DIR: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
"""The directory in which Kubernetes mounts a pod's token and the API server's CA certificate."""


@dataclass(frozen=True, kw_only=True)
class ApiServer:
    url: str
    account: Path = SERVICE_ACCOUNT_DIR
    """The directory that contains `token` and `ca.crt`. They are read for each request, because tokens are
    rotated.
    """

    @property
    def ca_file(self) -> Path:
        """The certificate of the CA that signs the API server's certificate."""
        return self.account / "ca.crt"

    def token(self) -> str | None:
        """Return the bearer token, or None if the client authenticates with a certificate."""
        return (self.account / "token").read_text().strip()

    def state(self) -> Hashable:
        """Return a value that changes whenever the result of `context` would change."""
        return stamp([self.ca_file])

    def context(self) -> ssl.SSLContext:
        """Return a TLS context that trusts only the cluster's CA.

        Strict X.509 checks are disabled. Since Python 3.13 they require a CA certificate to identify its key,
        as RFC 5280 specifies, but the CAs of old clusters and of MicroK8s do not. A CA cannot be replaced
        without replacing its cluster, and all other Kubernetes clients accept these CAs.

        Raises:
            OSError: The CA file cannot be loaded. This includes ssl.SSLError.
        """
        context = ssl.create_default_context(cafile=self.ca_file)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return context

    @classmethod
    def from_pod_environment(cls, environment: Mapping[str, str]) -> ApiServer | None:
        """Read the address from the variables that Kubernetes sets in a pod. Return None outside a pod."""
        host, port = environment.get("KUBERNETES_SERVICE_HOST"), environment.get("KUBERNETES_SERVICE_PORT")
        if not host:
            return None
        return cls(url=f"https://{f'[{host}]' if ':' in host else host}:{port or 443}")
