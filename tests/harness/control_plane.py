"""Start real Kubernetes control planes: API servers that share one etcd, each with its own controllers."""

from __future__ import annotations

import json
import secrets
import shutil
import ssl
import urllib.request
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from http import HTTPStatus
from pathlib import Path
from typing import Any

import yaml
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from charts_py.contract.access import ports
from tests import worker
from tests.harness.kubectl import Kubectl, Object
from tests.harness.processes import Supervisor
from tests.harness.rbac import ResourceAccess, access_of_audit_entry
from tests.harness.toolchain import BINARIES
from tests.harness.wait import responds_ok

LOOPBACK = "127.0.0.1"
API_SERVER_PORT = ports.KUBE_API_SECURE.number

SERVICE_CIDR = "10.96.0.0/16"

SIMULATED = {
    "Control plane": "one etcd without fsync, higher rate limits, and autoscaling every 2 seconds",
}

AUDIT_LOG = "audit.log"
_AUDIT_POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Metadata", "userGroups": ["system:serviceaccounts"]}, {"level": "None"}],
}
"""Logs the requests of ServiceAccounts, so that tests can compare them with their roles."""


@dataclass(frozen=True, kw_only=True)
class ControlPlane:
    """A running API server.

    `certificate` and `key` are its serving PEM files, and `token` is an admin token.
    """

    name: str
    server: str
    certificate: Path
    key: Path
    token: str
    kubeconfig: Path
    kubectl: Kubectl

    @cached_property
    def ssl_context(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=str(self.certificate))

    def request(self, path: str, patch: Object | None = None, patch_type: str = "merge-patch+json") -> Any:
        """GET `path`, or send `patch`, and return the decoded response.

        Use this for short-lived states, which can change in less time than kubectl takes to start.
        """
        request = urllib.request.Request(
            f"{self.server}{path}",
            method="GET" if patch is None else "PATCH",
            data=None if patch is None else json.dumps(patch).encode(),
            headers={"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{patch_type}"},
        )
        with urllib.request.urlopen(request, timeout=30, context=self.ssl_context) as response:
            return json.load(response)

    def audited_requests(self, account: str) -> tuple[set[ResourceAccess], set[ResourceAccess]]:
        """Return all requests of a ServiceAccount from the audit log, and the subset that was forbidden."""
        requested, forbidden = set(), set()
        for line in self.certificate.with_name(AUDIT_LOG).read_text().splitlines():
            entry = json.loads(line)
            if "objectRef" in entry and entry["user"]["username"].endswith(f":{account}"):
                access = access_of_audit_entry(entry)
                requested.add(access)
                if entry.get("responseStatus", {}).get("code") == HTTPStatus.FORBIDDEN:
                    forbidden.add(access)
        return requested, forbidden

    def write_service_account(self, directory: Path, name: str, namespace: str) -> Path:
        """Write the token and CA certificate that a pod with this ServiceAccount would have mounted."""
        directory.mkdir(exist_ok=True)
        token = self.kubectl("create", "token", name, "-n", namespace, "--duration=3h")
        (directory / "token").write_text(token.strip())
        shutil.copy(self.certificate, directory / "ca.crt")
        return directory


def start_etcd(supervisor: Supervisor) -> str:
    """Start etcd and return its URL. fsync is disabled because the data does not need to outlive the run."""
    url = f"http://127.0.0.1:{worker.port()}"
    process = supervisor.start(
        "etcd",
        [
            BINARIES / "etcd",
            f"--data-dir={supervisor.directory / 'etcd'}",
            "--unsafe-no-fsync",
            "--quota-backend-bytes=4294967296",
            f"--listen-client-urls={url}",
            f"--advertise-client-urls={url}",
            f"--listen-peer-urls=http://127.0.0.1:{worker.port()}",
            "--log-level=warn",
        ],
    )
    supervisor.wait_ready(process, lambda: responds_ok(f"{url}/readyz"))
    return url


def start_control_plane(
    supervisor: Supervisor,
    etcd: str,
    name: str,
    *,
    controllers: bool = True,
    address: str = LOOPBACK,
    real_nodes: bool = False,
    options: Sequence[str] = (),
    manager_options: Sequence[str] = (),
) -> ControlPlane:
    """Start an API server with its own etcd key prefix, a controller manager and a scheduler.

    Args:
        controllers: Set to False to omit the controller manager and scheduler, as for a hub without
            workloads.
        address: Listen address of the API server. Real pods must be able to reach it.
        real_nodes: Whether nodes send heartbeats, so that a silent node is eventually marked as lost.
        options: Additional API server flags. If a flag is repeated, the last value wins.
        manager_options: Additional flags of the controller manager.
    """
    directory = supervisor.directory / name
    directory.mkdir()
    token = secrets.token_urlsafe(24)
    tokens = _write_private(directory / "tokens.csv", f'{token},admin,admin,"system:masters"\n')
    signing_key = _write_private(directory / "service-account.pem", _signing_key())
    policy = _write_private(directory / "audit-policy.yaml", yaml.safe_dump(_AUDIT_POLICY))
    # Real nodes have a private network, and the generated NetworkPolicies allow only the usual ports.
    port = API_SERVER_PORT if real_nodes else worker.port()
    server = f"https://{address}:{port}"
    apiserver = supervisor.start(
        f"{name}-apiserver",
        [
            BINARIES / "kube-apiserver",
            f"--etcd-servers={etcd}",
            f"--etcd-prefix=/{name}",
            f"--secure-port={port}",
            f"--bind-address={address}",
            f"--advertise-address={address}",
            # An Endpoints object cannot contain a loopback address.
            f"--endpoint-reconciler-type={'none' if address == LOOPBACK else 'lease'}",
            f"--cert-dir={directory}",
            "--authorization-mode=RBAC",
            f"--token-auth-file={tokens}",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={signing_key}",
            f"--service-account-signing-key-file={signing_key}",
            f"--service-cluster-ip-range={SERVICE_CIDR}",
            "--allow-privileged=true",
            "--kubelet-preferred-address-types=InternalIP",
            "--kubelet-certificate-authority=",
            f"--audit-policy-file={policy}",
            f"--audit-log-path={directory / AUDIT_LOG}",
            *options,
        ],
    )
    # The server creates its certificate during startup, and this request only checks readiness.
    context = ssl._create_unverified_context()
    supervisor.wait_ready(apiserver, lambda: responds_ok(f"{server}/readyz", token=token, context=context))
    certificate = directory / "apiserver.crt"
    kubeconfig = write_kubeconfig(directory / "kubeconfig", name, server, certificate, token)
    if controllers:
        controller_options = [
            f"--service-account-private-key-file={signing_key}",
            f"--root-ca-file={certificate}",
            *manager_options,
        ]
        if not real_nodes:
            # Simulated nodes send no heartbeats, and pods on a node that is marked as lost stop being Ready.
            controller_options.append("--node-monitor-grace-period=24h")
        _start_controllers(supervisor, name, kubeconfig, controller_options)
    environment = {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(directory / "cache")}
    return ControlPlane(
        name=name,
        server=server,
        certificate=certificate,
        key=directory / "apiserver.key",
        token=token,
        kubeconfig=kubeconfig,
        kubectl=Kubectl(environment=environment),
    )


def _start_controllers(supervisor: Supervisor, name: str, kubeconfig: Path, options: Sequence[str]) -> None:
    common = [
        f"--kubeconfig={kubeconfig}",
        "--leader-elect=false",
        "--secure-port=0",
        # The default of 20 requests per second creates only about 50 pods per minute.
        "--kube-api-qps=200",
        "--kube-api-burst=400",
    ]
    fast_hpa = [
        "--horizontal-pod-autoscaler-sync-period=2s",
        "--horizontal-pod-autoscaler-cpu-initialization-period=0s",
        "--horizontal-pod-autoscaler-initial-readiness-delay=0s",
    ]
    manager = [BINARIES / "kube-controller-manager", *common, *fast_hpa, *options]
    supervisor.start(f"{name}-controller-manager", manager)
    supervisor.start(f"{name}-scheduler", [BINARIES / "kube-scheduler", *common])


def write_kubeconfig(path: Path, name: str, server: str, certificate: Path, token: str) -> Path:
    """Write a kubeconfig with one cluster, one user and one context, all called `name`."""
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [
            {"name": name, "cluster": {"server": server, "certificate-authority": str(certificate)}}
        ],
        "users": [{"name": name, "user": {"token": token}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    }
    return _write_private(path, yaml.safe_dump(config, sort_keys=False))


def _signing_key() -> str:
    """Generate a PEM private key for signing ServiceAccount tokens."""
    key = ec.generate_private_key(ec.SECP256R1())
    key_format = (Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())
    return key.private_bytes(*key_format).decode()


def _write_private(path: Path, text: str) -> Path:
    path.touch(mode=0o600)
    path.write_text(text)
    return path
