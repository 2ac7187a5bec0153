"""Issue and renew the certificates of the hypervisor hosts that replicate their VMs to this region.

All of them are stored in one Secret. The operator's role lists each Secret by name, so with one Secret per
host, it could not clean up after a host is removed from the fleet file.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import host_certificates
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.caches import Caches, all_synced, single_object
from dwcp_runtime.operator.certificate_issuer import KeyPair
from dwcp_runtime.operator.decisions import issued_secrets
from dwcp_runtime.operator.decisions.certificate_plan import (
    IssueCertificate,
    TlsSecret,
    expiry_time,
    parse_certificate,
)
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.decisions.host_certificate_plan import all_hosts_trust, plan_host_certificates
from dwcp_runtime.operator.events import record_event


class HostCertificateReconciler:
    def __init__(self, caches: Caches) -> None:
        self.is_foreign = False
        """Whether the Secret needs a change but the operator does not own it."""
        self._caches = caches
        self._informer = caches.host_secret

    def update_watch(self) -> bool:
        """Watch the Secret if the deployed manifests allow it, and return whether `reconcile` can run."""
        requested = self._requesting_daemon_set() is not None
        self._caches.set_watching(self._informer, enabled=requested)
        # Without the NovaCronRegion, every host would appear to have been removed.
        return requested and all_synced(self._informer) and self._caches.region is not None

    async def reconcile(self, region: Region, ca: KeyPair, agent_secret: TlsSecret) -> float | None:
        """Update the Secret, and return the seconds until the next check.

        Args:
            agent_secret: The contents of the agents' own TLS Secret.
        """
        daemon_set, secret, now = self._requesting_daemon_set(), single_object(self._informer), time.time()
        assert daemon_set is not None
        data, dns_names = issued_secrets.decode_data(secret), _dns_names_by_host(region)
        plan = plan_host_certificates(data, dns_names, agent_secret=agent_secret, ca=ca.certificate, now=now)
        self.is_foreign = bool(plan.steps or plan.stale_keys) and issued_secrets.is_foreign(secret)
        if self.is_foreign:
            return None
        if not plan.steps and not plan.stale_keys:
            return None if plan.until is None else max(1.0, plan.until - now)
        updates: dict[str, bytes | None] = dict.fromkeys(plan.stale_keys)
        for host, step in plan.steps.items():
            files = {names.host_file(host, "ca.crt"): step.ca_bundle}
            if isinstance(step, IssueCertificate):
                pair = certificate_issuer.issue_certificate(ca, dns_names[host], now)
                files[names.host_file(host, "tls.crt")] = pair.certificate
                files[names.host_file(host, "tls.key")] = pair.key
            updates |= files
        body = issued_secrets.secret_manifest(
            names.DWCP_HOSTS, updates, app=names.DWCP_STORE, component="certificates"
        )
        body["metadata"]["annotations"] = {labels.CHANGED: format_time(now)}
        await self._informer.write(body)
        for host, step in plan.steps.items():
            reason = "CertificateIssued" if isinstance(step, IssueCertificate) else "AuthoritiesChanged"
            await record_event(self._caches.kube, daemon_set, reason, f"host {host}: {step.reason}")
        return 1.0

    def all_trust(self, region: Region, ca: KeyPair) -> bool:
        """Return whether all hosts trust the CA, so that the agents can use a certificate signed by it."""
        if self._requesting_daemon_set() is None:
            return True
        data = issued_secrets.decode_data(single_object(self._informer))
        return all_hosts_trust(ca.certificate, data, _dns_names_by_host(region), time.time())

    def expiry_times(self, region: Region) -> dict[str, float | None]:
        """Return the earliest expiry of any host certificate, keyed by the Secret's name.

        The expiry is None while a host has no certificate. The result is empty if there are no hosts.
        """
        hosts = _dns_names_by_host(region)
        if not hosts or self._requesting_daemon_set() is None:
            return {}
        data = issued_secrets.decode_data(single_object(self._informer))
        certificates = [parse_certificate(data.get(names.host_file(host, "tls.crt"), b"")) for host in hosts]
        expiries = [expiry_time(each) for each in certificates if each is not None]
        return {names.DWCP_HOSTS: min(expiries) if len(expiries) == len(hosts) else None}

    def _requesting_daemon_set(self) -> Manifest | None:
        """Return the agents' DaemonSet if its annotation requests host certificates, or None."""
        daemon_set = single_object(self._caches.daemon_set)
        annotations = (daemon_set or {}).get("metadata", {}).get("annotations") or {}
        return daemon_set if annotations.get(labels.ISSUE_FOR_HOSTS) == names.DWCP_HOSTS else None


def _dns_names_by_host(region: Region) -> Mapping[str, Sequence[str]]:
    """Return the DNS names for each host's certificate."""
    return {each.dns_names[0]: each.dns_names for each in host_certificates(region)}
