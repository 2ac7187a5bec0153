"""Makes the Secrets that workloads ask the operator for: certificates, and the token of the store."""

from __future__ import annotations

import asyncio
import hashlib
import time
from secrets import token_hex
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.access.certificates import CertificateRequest, requests
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Host
from charts_py.contract.settings.platform import Network
from charts_py.contract.settings.workloads import Store
from dwcp_runtime.consensus_client.status import GroupStatus
from dwcp_runtime.operator import certificate_issuer
from dwcp_runtime.operator.caches import Caches, known, only
from dwcp_runtime.operator.certificate_issuer import Pair
from dwcp_runtime.operator.decisions.certificate_plan import (
    Files,
    Issue,
    Keep,
    end_of,
    next_step,
    read,
    why_replace_authority,
)
from dwcp_runtime.operator.decisions.conditions import stamp
from dwcp_runtime.operator.decisions.issued_secrets import changed, content, is_foreign, secret
from dwcp_runtime.operator.events import tell
from dwcp_runtime.operator.host_certificates import HostCertificates
from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import SECRETS

LOOK_SECONDS: Final = 3600.0
"""How often certificates are looked at without a change. They end by themselves."""

CLOCKS_SECONDS: Final = 5.0
"""The same while clocks differ: nothing is made then."""

TOKEN_SECONDS: Final = 60.0
"""How long after a look the store's token may be missing until it is made again."""


class Certificates:
    def __init__(self, caches: Caches) -> None:
        self.foreign: tuple[str, ...] = ()
        """Secrets that somebody else has put where new ones are due."""
        self._caches = caches
        self._hosts = HostCertificates(caches)

    async def run(self, reports: tuple[GroupStatus, ...] | None) -> float:
        """Take every step that is due; in how many seconds to look again. reports: of the members; None
        before they were asked."""
        caches = self._caches
        again = LOOK_SECONDS
        if not known(caches.stateful_set, caches.daemon_set, caches.deployment):
            return again
        asked = self._asked()
        secrets = [caches.secrets[request.secret] for request, _ in asked]
        for informer in caches.secrets.values():
            caches.follow(informer, wanted=informer in secrets)
        for_hosts = self._hosts.follow()
        caches.follow(caches.authority, wanted=bool(asked))
        if not asked or not known(caches.authority, *secrets):
            return again
        if caches.kube.clocks.now() is None:
            # By a wrong one, all that is in use would have ended, or begin years later.
            return CLOCKS_SECONDS
        for informer in (caches.authority, *secrets):
            await self._leave_out_of_backups(informer)
        authority, foreign = await self._authority(), []
        if authority is None:
            foreign.append(names.OPERATOR_AUTHORITY)
        else:
            for request, workload in asked:
                after = await self._keep(request, workload, authority, reports)
                if after is None:
                    foreign.append(request.secret)
                else:
                    again = min(again, after)
            agents = _files(only(caches.secrets[names.tls_secret(names.DWCP)]))
            if for_hosts and agents is not None:
                again = min(again, await self._hosts.keep(self._settings(), authority, agents) or again)
                foreign += [names.DWCP_HOSTS] if self._hosts.is_foreign else []
        self.foreign = tuple(foreign)
        return again

    def ends(self) -> dict[str, float | None]:
        """By Secret, in seconds since 1970; None while there is no certificate."""
        found = {}
        for request, _ in self._asked():
            files = _files(only(self._caches.secrets[request.secret]))
            certificate = read(files.certificate) if files else None
            found[request.secret] = end_of(certificate) if certificate else None
        return found | self._hosts.ends(self._settings())

    def _asked(self) -> list[tuple[CertificateRequest, Manifest]]:
        """The requests of the workloads that ask for a certificate, each with its workload."""
        workloads = {
            names.CONSENSUS: only(self._caches.stateful_set),
            names.DWCP: only(self._caches.daemon_set),
            names.API: only(self._caches.deployment),
        }
        asked = []
        for request in requests(self._settings()):
            workload = workloads[request.app]
            annotations = (workload or {}).get("metadata", {}).get("annotations") or {}
            if workload is not None and annotations.get(labels.ISSUE_CERTIFICATE) == request.secret:
                asked.append((request, workload))
        return asked

    def _settings(self) -> Region:
        """What the names in certificates depend on. The endpoint is known once the NovaCronRegion is there;
        a certificate that lacks its name is then issued anew."""
        spec, name = (self._caches.region or {}).get("spec", {}), self._caches.region_name
        endpoint = spec.get("network", {}).get("dwcpEndpoint")
        hosts = spec.get("store", {}).get("hosts", ())
        return Region(
            environment=self._caches.environment,
            name=name,
            cluster=name,
            version="",
            network=Network(dwcp_endpoint=endpoint),
            store=Store(hosts=tuple(Host(name=each["name"]) for each in hosts)),
        )

    async def _authority(self) -> Pair | None:
        """None if somebody else's Secret is in the place of a new one."""
        informer = self._caches.authority
        secret = only(informer)
        files = _files(secret)
        why = why_replace_authority(files, time.time())
        if why is None:
            assert files is not None
            return Pair(certificate=files.certificate, key=files.key)
        if is_foreign(secret):
            return None
        made = certificate_issuer.authority(self._caches.environment, self._caches.region_name, time.time())
        await _write(informer, names.OPERATOR_AUTHORITY, names.OPERATOR, made, made.certificate)
        about = only(self._caches.stateful_set) or only(self._caches.daemon_set)
        assert about is not None
        await tell(self._caches.kube, about, "AuthorityMade", f"created a new CA for the region: {why}")
        return made

    async def _keep(
        self,
        request: CertificateRequest,
        workload: Manifest,
        authority: Pair,
        reports: tuple[GroupStatus, ...] | None,
    ) -> float | None:
        """In how many seconds to look again; None if somebody else's Secret is in the place of a new one."""
        informer, now = self._caches.secrets[request.secret], time.time()
        files = _files(only(informer))
        step = next_step(
            files,
            authority=authority.certificate,
            wanted=request.dns_names,
            now=now,
            taken_up=self._is_taken_up(request, files, authority, reports),
        )
        if isinstance(step, Keep):
            return max(1.0, step.until - now)
        if is_foreign(only(informer)):
            return None
        if isinstance(step, Issue):
            made, reason = (
                certificate_issuer.certificate(authority, request.dns_names, now),
                "CertificateIssued",
            )
        else:
            assert files is not None
            made, reason = Pair(certificate=files.certificate, key=files.key), "AuthoritiesChanged"
        await _write(informer, request.secret, request.app, made, step.authorities)
        await tell(self._caches.kube, workload, reason, f"Secret {request.secret}: {step.why}")
        return 1.0

    def _is_taken_up(
        self,
        request: CertificateRequest,
        files: Files | None,
        authority: Pair,
        reports: tuple[GroupStatus, ...] | None,
    ) -> bool:
        """Whether nobody would refuse a certificate of this authority."""
        if request.app == names.CONSENSUS:
            return _all_trust(files, reports)
        return request.app != names.DWCP or self._hosts.all_trust(self._settings(), authority)

    async def _leave_out_of_backups(self, informer: Informer) -> None:
        """Whoever reads a backup would have the keys in it. Older versions made Secrets without the label."""
        secret = only(informer)
        if (
            secret is None
            or is_foreign(secret)
            or (secret["metadata"].get("labels") or {}).get(labels.NO_BACKUP) == "true"
        ):
            return
        metadata = {"name": secret["metadata"]["name"], "labels": {labels.NO_BACKUP: "true"}}
        await informer.write({"metadata": metadata})


async def _write(informer: Informer, name: str, app: str, pair: Pair, authorities: bytes) -> None:
    """The whole Secret. If somebody else has written it since it was read, everything is looked at anew."""
    data = {"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": authorities}
    body = secret(name, data, app=app, component="certificates", of=informer.kind)
    body["metadata"]["annotations"] = {labels.CHANGED: stamp(time.time())}
    if only(informer) is None:
        # Nobody may change the type of one that is there.
        body["type"] = "kubernetes.io/tls"
    await informer.write(body)


def _all_trust(files: Files | None, reports: tuple[GroupStatus, ...] | None) -> bool:
    """Whether every running member trusts the authorities in the Secret, as far as members answer."""
    if files is None or reports is None:
        return False
    digest = hashlib.sha256(files.authorities).hexdigest()
    return all(report.ca_digest in (None, digest) for report in reports)


def _files(secret: Manifest | None) -> Files | None:
    if secret is None:
        return None
    certificate, key, authorities = map(content(secret).get, names.TLS_FILES)
    return Files(
        certificate=certificate or b"",
        key=key or b"",
        authorities=authorities or b"",
        changed=changed(secret),
    )


class StoreToken:
    """The token of the region's store. The operator may make it and can't read it, so to look whether it is
    there is to try to make it.

    The agents' DaemonSet asks for it. It is there long before the NovaCronRegion, and a pod that waits for a
    Secret looks less and less often.
    """

    def __init__(self, caches: Caches) -> None:
        self._caches = caches
        self._not_before = 0.0

    async def run(self) -> float | None:
        """Make it if it is asked for and there is none; in how many seconds to look again."""
        agents, now = only(self._caches.daemon_set), asyncio.get_running_loop().time()
        if agents is None or labels.MAKE_TOKEN not in (agents["metadata"].get("annotations") or {}):
            return None
        if now < self._not_before:
            return self._not_before - now
        data = {names.DWCP_TOKEN_KEY: token_hex(32).encode()}
        body = secret(names.DWCP_TOKEN, data, app=names.DWCP_STORE, component="token")
        try:
            await self._caches.kube.create(SECRETS.path, {**body, "type": "Opaque"})
        except KubeError as error:
            if error.reason != "AlreadyExists":
                raise
        else:
            await tell(
                self._caches.kube, agents, "TokenMade", f"created the missing Secret {names.DWCP_TOKEN}"
            )
        self._not_before = now + TOKEN_SECONDS
        return TOKEN_SECONDS
