"""Where a pod finds the API server of its cluster, and by what it is known there."""

from __future__ import annotations

import ssl
from collections.abc import Hashable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.process.file_stamp import stamp

SERVICE_ACCOUNT_DIR: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
"""Where Kubernetes puts a pod's token and the API server's authority."""


@dataclass(frozen=True, kw_only=True)
class ApiServer:
    url: str
    account: Path = SERVICE_ACCOUNT_DIR
    """The folder of `token` and `ca.crt`. They are read for each request, since tokens are renewed."""

    @property
    def ca_file(self) -> Path:
        """Who signs the API server's certificate."""
        return self.account / "ca.crt"

    def token(self) -> str | None:
        """By what the caller is known; None if its certificate says that."""
        return (self.account / "token").read_text().strip()

    def state(self) -> Hashable:
        """Something else as soon as `context` has changed."""
        return stamp([self.ca_file])

    def context(self) -> ssl.SSLContext:
        """What trusts the cluster's authority and nobody else. Raises OSError, of which ssl.SSLError is one.

        Since Python 3.13 an authority must name its key, as RFC 5280 wants it. Those of clusters that were
        made long ago, and of MicroK8s, don't; an authority can't be changed without its cluster, and every
        other client of Kubernetes takes them.
        """
        context = ssl.create_default_context(cafile=self.ca_file)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return context

    @classmethod
    def from_pod_environment(cls, environment: Mapping[str, str]) -> ApiServer | None:
        """From the variables that Kubernetes sets in a pod; None outside of one."""
        host, port = environment.get("KUBERNETES_SERVICE_HOST"), environment.get("KUBERNETES_SERVICE_PORT")
        if not host:
            return None
        return cls(url=f"https://{f'[{host}]' if ':' in host else host}:{port or 443}")
