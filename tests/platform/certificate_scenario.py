"""cert-manager issues and renews the region's certificates, and etcd accepts every write meanwhile."""

from __future__ import annotations

import base64
import itertools
import json
import ssl
import threading
import urllib.request
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.access.certificates import LIFETIME, RENEW_BEFORE
from charts_py.contract.processes import commands
from tests.harness.background import background
from tests.harness.kubectl import Object
from tests.harness.report import CheckError, Report, check_contains, check_equal
from tests.platform import guides
from tests.platform.external_secrets import decode
from tests.platform.platform import Platform, wait_for

_CONSENSUS_SECRET: Final = "novacron-consensus-tls"
_USERS: Final = {
    _CONSENSUS_SECRET: (names.CONSENSUS,),
    "novacron-dwcp-network-tls": (names.DWCP, names.DWCP_STORE),
    "novacron-api-tls": (names.API,),
}
"""The workloads that mount each Secret."""

_WRITES_AFTER_RENEWAL: Final = 10


def run_certificates(platform: Platform, report: Report) -> None:
    issued = "cert-manager has issued the certificates from the guide's CA, and the pods use them"
    report.step(issued, lambda: _check_issued(platform))
    for name, renew in (
        ("certificates that are due are renewed", _make_due),
        ("the guide's command renews a certificate now", _delete_secret),
    ):
        action = partial(_check_renewal, platform, report, renew)
        report.step(f"{name}: no write fails, and no pod restarts", action, needs=issued)


def _check_issued(platform: Platform) -> None:
    platform.kubectl.shell(guides.command("certificates", "wait --for=condition=Ready"))
    for secret in _USERS:
        certificate = _certificate(platform, secret)
        certificate.verify_directly_issued_by(_ca(platform))
        lifetime = certificate.not_valid_after_utc - certificate.not_valid_before_utc
        check_equal(f"lifetime of {secret}", LIFETIME, lifetime)
    _wait_until_in_use(platform)


def _check_renewal(platform: Platform, report: Report, renew: Callable[[Platform], None]) -> None:
    containers = _container_ids(platform)
    written: list[int] = []
    with background(partial(_write_keys, _pods(platform, names.CONSENSUS), written)):
        renew(platform)
        _wait_until_in_use(platform)
        total = len(written) + _WRITES_AFTER_RENEWAL
        wait_for("etcd accepts writes after the renewal", lambda: len(written) >= total or -1 in written)
    check_equal("running containers", containers, _container_ids(platform))
    report.log(f"          {len(written)} of {len(written)} writes succeeded")


def _write_keys(members: list[Object], written: list[int], stop: threading.Event) -> None:
    """Write through each member in turn, without retries. A failure appends -1 and ends the writing."""
    for number, member in enumerate(itertools.cycle(members)):
        if stop.wait(0.2):
            return
        url = f"http://{member['status']['podIP']}:{ports.CONSENSUS_HTTP.number}/v1/keys/renewal/{number}"
        try:
            urllib.request.urlopen(urllib.request.Request(url, b"value", method="PUT"), timeout=30).close()
        except OSError as error:
            written.append(-1)
            raise CheckError(f"write {number} to {member['metadata']['name']} failed: {error}") from error
        written.append(number)


def _delete_secret(platform: Platform) -> None:
    old = _certificate(platform, _CONSENSUS_SECRET)
    platform.kubectl.shell(guides.command("certificates", f"delete secret {_CONSENSUS_SECRET}"))
    _wait_for_new_key(platform, _CONSENSUS_SECRET, old)


def _make_due(platform: Platform) -> None:
    """Shorten each certificate until its renewal time has passed, and wait for cert-manager to notice.

    The start of its validity stays, because an older one would bring forward etcd's one-time restart.
    """
    ca_key = serialization.load_pem_private_key((platform.ca_directory / "ca.key").read_bytes(), None)
    old = {secret: _certificate(platform, secret) for secret in _USERS}
    for secret, current in old.items():
        shortened = x509.CertificateBuilder(
            issuer_name=current.issuer,
            subject_name=current.subject,
            public_key=current.public_key(),
            serial_number=x509.random_serial_number(),
            not_valid_before=current.not_valid_before_utc,
            not_valid_after=current.not_valid_before_utc + RENEW_BEFORE + timedelta(seconds=1),
            extensions=list(current.extensions),
        ).sign(ca_key, hashes.SHA256())
        data = {"tls.crt": base64.b64encode(shortened.public_bytes(serialization.Encoding.PEM)).decode()}
        patch = ("--type=merge", "-p", json.dumps({"data": data}))
        platform.kubectl("patch", "secret", secret, "-n", names.NAMESPACE, *patch)
    for secret, current in old.items():
        _wait_for_new_key(platform, secret, current)
        events = platform.kubectl("events", "-n", names.NAMESPACE, f"--for=certificate/{secret}")
        check_contains("renewal was scheduled", events)


def _wait_for_new_key(platform: Platform, secret: str, old: x509.Certificate) -> None:
    def renewed() -> bool:
        exists = platform.kubectl.find("secret", secret, "-n", names.NAMESPACE)
        return bool(exists) and _certificate(platform, secret).public_key() != old.public_key()

    wait_for(f"{secret} has a new key", renewed)


def _wait_until_in_use(platform: Platform) -> None:
    for secret, apps in _USERS.items():
        certificate = _certificate(platform, secret)
        for app in apps:
            for pod in _pods(platform, app):
                description = f"{pod['metadata']['name']} has the certificate of {secret}"
                wait_for(description, partial(_has_certificate, platform, pod, certificate))


def _has_certificate(platform: Platform, pod: Object, certificate: x509.Certificate) -> bool:
    """Check the certificate that an etcd member presents to its peers, or the file in any other pod."""
    if pod["metadata"]["labels"]["app"] == names.CONSENSUS:
        pem = ssl.get_server_certificate((pod["status"]["podIP"], ports.ETCD_PEER.number), timeout=30)
    else:
        in_pod = ("exec", pod["metadata"]["name"], "-n", names.NAMESPACE, "--")
        pem = platform.kubectl(*in_pod, "cat", f"{commands.TLS_MOUNT}/tls.crt")
    return x509.load_pem_x509_certificate(pem.encode()) == certificate


def _pods(platform: Platform, *apps: str) -> list[Object]:
    pods = platform.kubectl.items("pods", "-n", names.NAMESPACE, "-l", f"app in ({','.join(apps)})")
    if not pods:
        raise CheckError(f"{', '.join(apps)} has no pods")
    return pods


def _container_ids(platform: Platform) -> set[str]:
    pods = _pods(platform, *itertools.chain(*_USERS.values()))
    return {pod["status"]["containerStatuses"][0]["containerID"] for pod in pods}


def _certificate(platform: Platform, secret: str) -> x509.Certificate:
    data = decode(platform.kubectl.get("secret", secret, "-n", names.NAMESPACE))
    return x509.load_pem_x509_certificate(data["tls.crt"].encode())


def _ca(platform: Platform) -> x509.Certificate:
    return x509.load_pem_x509_certificate((platform.ca_directory / "ca.crt").read_bytes())
