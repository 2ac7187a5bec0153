"""A real Kubernetes control plane: etcd, and API servers that share it, each with its controllers."""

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
from tests.e2e.kubectl import Kubectl, Object
from tests.e2e.rbac import Use, audited
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.harness.wait import answers

LOOPBACK = "127.0.0.1"
API_SERVER_PORT = ports.KUBE_API_SECURE.number

SERVICES = "10.96.0.0/16"
"""Addresses of Services."""

AUDIT_LOG = "audit.log"
_AUDITED = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Metadata", "userGroups": ["system:serviceaccounts"]}, {"level": "None"}],
}
"""What programs ask that have a role of their own."""


@dataclass(frozen=True, kw_only=True)
class ControlPlane:
    """A running API server. `certificate` and `key` are its own, in PEM; `token` is an administrator's."""

    name: str
    server: str
    certificate: Path
    key: Path
    token: str
    kubeconfig: Path
    kubectl: Kubectl

    @cached_property
    def trust(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=str(self.certificate))

    def ask(self, path: str, change: Object | None = None) -> Any:
        """What the API server answers, also to a merge patch. kubectl takes longer to start than some things
        take to change."""
        request = urllib.request.Request(
            f"{self.server}{path}",
            method="GET" if change is None else "PATCH",
            data=None if change is None else json.dumps(change).encode(),
            headers={"Authorization": f"Bearer {self.token}", "Content-Type": "application/merge-patch+json"},
        )
        with urllib.request.urlopen(request, timeout=30, context=self.trust) as answer:
            return json.load(answer)

    def asked(self, account: str) -> tuple[set[Use], set[Use]]:
        """All that a ServiceAccount has asked for, and what of it was refused."""
        asked, refused = set(), set()
        for line in self.certificate.with_name(AUDIT_LOG).read_text().splitlines():
            entry = json.loads(line)
            if "objectRef" in entry and entry["user"]["username"].endswith(f":{account}"):
                use = audited(entry)
                asked.add(use)
                if entry.get("responseStatus", {}).get("code") == HTTPStatus.FORBIDDEN:
                    refused.add(use)
        return asked, refused

    def write_account(self, folder: Path, name: str, namespace: str) -> Path:
        """The files by which a pod of this ServiceAccount speaks to the API server."""
        folder.mkdir(exist_ok=True)
        token = self.kubectl("create", "token", name, "-n", namespace, "--duration=3h")
        (folder / "token").write_text(token.strip())
        shutil.copy(self.certificate, folder / "ca.crt")
        return folder


def start_etcd(supervisor: Supervisor) -> str:
    """Start etcd without fsync: what it holds need not survive the run. Returns its URL."""
    url = f"http://127.0.0.1:{worker.port()}"
    process = supervisor.start(
        "etcd",
        [
            BINARIES / "etcd",
            f"--data-dir={supervisor.folder / 'etcd'}",
            "--unsafe-no-fsync",
            "--quota-backend-bytes=4294967296",
            f"--listen-client-urls={url}",
            f"--advertise-client-urls={url}",
            f"--listen-peer-urls=http://127.0.0.1:{worker.port()}",
            "--log-level=warn",
        ],
    )
    supervisor.ready(process, lambda: answers(f"{url}/readyz"))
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
) -> ControlPlane:
    """Start an API server with a keyspace of its own in etcd, and the controller manager and scheduler.

    Args:
        controllers: False leaves those two out: a hub runs no workloads.
        address: Where the API server listens. Pods that run need one that they reach.
        real_nodes: Whether nodes tell that they live, so that those that don't are given up after a while.
        options: More of the API server's. The last of several counts.
    """
    folder = supervisor.folder / name
    folder.mkdir()
    token = secrets.token_urlsafe(24)
    tokens = _private(folder / "tokens.csv", f'{token},admin,admin,"system:masters"\n')
    signing_key = _private(folder / "service-account.pem", _signing_key())
    policy = _private(folder / "audit-policy.yaml", yaml.safe_dump(_AUDITED))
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
            # An Endpoints object may not hold an address of the loopback.
            f"--endpoint-reconciler-type={'none' if address == LOOPBACK else 'lease'}",
            f"--cert-dir={folder}",
            "--authorization-mode=RBAC",
            f"--token-auth-file={tokens}",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={signing_key}",
            f"--service-account-signing-key-file={signing_key}",
            f"--service-cluster-ip-range={SERVICES}",
            "--allow-privileged=true",
            "--kubelet-preferred-address-types=InternalIP",
            "--kubelet-certificate-authority=",
            f"--audit-policy-file={policy}",
            f"--audit-log-path={folder / AUDIT_LOG}",
            *options,
        ],
    )
    # The server makes its certificate while it starts; whether it is up is all that is asked here.
    context = ssl._create_unverified_context()
    supervisor.ready(apiserver, lambda: answers(f"{server}/readyz", token=token, context=context))
    certificate = folder / "apiserver.crt"
    kubeconfig = write_kubeconfig(folder / "kubeconfig", name, server, certificate, token)
    if controllers:
        own = [f"--service-account-private-key-file={signing_key}", f"--root-ca-file={certificate}"]
        if not real_nodes:
            # Played nodes send no heartbeats, and pods of a node that is thought gone are no longer Ready.
            own.append("--node-monitor-grace-period=24h")
        _start_controllers(supervisor, name, kubeconfig, own)
    environment = {"KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(folder / "cache")}
    return ControlPlane(
        name=name,
        server=server,
        certificate=certificate,
        key=folder / "apiserver.key",
        token=token,
        kubeconfig=kubeconfig,
        kubectl=Kubectl(environment=environment),
    )


def _start_controllers(supervisor: Supervisor, name: str, kubeconfig: Path, options: Sequence[str]) -> None:
    common = [
        f"--kubeconfig={kubeconfig}",
        "--leader-elect=false",
        "--secure-port=0",
        # The default of 20 requests a second makes about 50 pods a minute.
        "--kube-api-qps=200",
        "--kube-api-burst=400",
    ]
    hasty = [
        "--horizontal-pod-autoscaler-sync-period=2s",
        "--horizontal-pod-autoscaler-cpu-initialization-period=0s",
        "--horizontal-pod-autoscaler-initial-readiness-delay=0s",
    ]
    manager = [BINARIES / "kube-controller-manager", *common, *hasty, *options]
    supervisor.start(f"{name}-controller-manager", manager)
    supervisor.start(f"{name}-scheduler", [BINARIES / "kube-scheduler", *common])


def write_kubeconfig(path: Path, name: str, server: str, certificate: Path, token: str) -> Path:
    """With one cluster, one user and one context, all called `name`."""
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
    return _private(path, yaml.safe_dump(config, sort_keys=False))


def _signing_key() -> str:
    """A new private key in PEM, for the tokens of service accounts."""
    key = ec.generate_private_key(ec.SECP256R1())
    form = (Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())
    return key.private_bytes(*form).decode()


def _private(path: Path, text: str) -> Path:
    path.touch(mode=0o600)
    path.write_text(text)
    return path
