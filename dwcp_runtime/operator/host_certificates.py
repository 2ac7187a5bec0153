"""Keeps the certificates of the hosts that bring copies of their machines, all in one Secret.

In one, the operator may go on to change it when a host has left the fleet file: its role names each Secret.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import of_hosts
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.caches import Caches, known, only
from dwcp_runtime.operator.certificate_issuer import Pair
from dwcp_runtime.operator.decisions import issued_secrets
from dwcp_runtime.operator.decisions.certificate_plan import Files, Issue, end_of, read
from dwcp_runtime.operator.decisions.conditions import stamp
from dwcp_runtime.operator.decisions.host_certificate_plan import all_trust, host_plan
from dwcp_runtime.operator.events import tell


class HostCertificates:
    def __init__(self, caches: Caches) -> None:
        self.is_foreign = False
        """Whether somebody else has put a Secret where a new one is due."""
        self._caches = caches
        self._secret = caches.host_secret

    def follow(self) -> bool:
        """Follow the Secret where the tree lets the operator do so. Whether all is known for `keep`."""
        asked = self._agents() is not None
        self._caches.follow(self._secret, wanted=asked)
        # Without the word of the fleet nobody has left it.
        return asked and known(self._secret) and self._caches.region is not None

    async def keep(self, region: Region, authority: Pair, of_agents: Files) -> float | None:
        """Take the steps that are due; in how many seconds to look again. of_agents: their own files."""
        agents, found, now = self._agents(), only(self._secret), time.time()
        assert agents is not None
        data, wanted = issued_secrets.content(found), _names(region)
        plan = host_plan(data, wanted, agents=of_agents, authority=authority.certificate, now=now)
        self.is_foreign = bool(plan.steps or plan.gone) and issued_secrets.is_foreign(found)
        if self.is_foreign:
            return None
        if not plan.steps and not plan.gone:
            return None if plan.until is None else max(1.0, plan.until - now)
        new: dict[str, bytes | None] = dict.fromkeys(plan.gone)
        for host, step in plan.steps.items():
            files = {names.host_file(host, "ca.crt"): step.authorities}
            if isinstance(step, Issue):
                made = certificate_issuer.certificate(authority, wanted[host], now)
                files[names.host_file(host, "tls.crt")] = made.certificate
                files[names.host_file(host, "tls.key")] = made.key
            new |= files
        body = issued_secrets.secret(names.DWCP_HOSTS, new, app=names.DWCP_STORE, component="certificates")
        body["metadata"]["annotations"] = {labels.CHANGED: stamp(now)}
        await self._secret.write(body)
        for host, step in plan.steps.items():
            reason = "CertificateIssued" if isinstance(step, Issue) else "AuthoritiesChanged"
            await tell(self._caches.kube, agents, reason, f"host {host}: {step.why}")
        return 1.0

    def all_trust(self, region: Region, authority: Pair) -> bool:
        """Whether the agents may show a certificate of this authority."""
        if self._agents() is None:
            return True
        data = issued_secrets.content(only(self._secret))
        return all_trust(authority.certificate, data, _names(region), time.time())

    def ends(self, region: Region) -> dict[str, float | None]:
        """As `Certificates.ends`: the first one that ends counts. Empty without hosts."""
        hosts = _names(region)
        if not hosts or self._agents() is None:
            return {}
        data = issued_secrets.content(only(self._secret))
        found = [read(data.get(names.host_file(host, "tls.crt"), b"")) for host in hosts]
        ends = [end_of(each) for each in found if each is not None]
        return {names.DWCP_HOSTS: min(ends) if len(ends) == len(hosts) else None}

    def _agents(self) -> Manifest | None:
        """Their DaemonSet, if it asks for certificates of hosts."""
        agents = only(self._caches.daemon_set)
        annotations = (agents or {}).get("metadata", {}).get("annotations") or {}
        return agents if annotations.get(labels.ISSUE_FOR_HOSTS) == names.DWCP_HOSTS else None


def _names(region: Region) -> Mapping[str, Sequence[str]]:
    """Those in the certificate of each host."""
    return {each.dns_names[0]: each.dns_names for each in of_hosts(region)}
