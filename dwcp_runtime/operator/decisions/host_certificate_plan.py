"""What the Secret with the certificates of all hosts gets next. Each is renewed as that of a workload is.

Hosts trust whom the region's agents trust. So the authority of the agents' certificate is always among them,
also while it is replaced.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from charts_py.contract import names
from dwcp_runtime.operator.decisions.certificate_plan import Files, Issue, Keep, Trust, next_step, read

TAKE_UP_SECONDS: Final = 86400.0
"""How long hosts have to fetch a new authority until the agents show a certificate of it. They look once an
hour. One that is off for longer has to be let in anew."""


@dataclass(frozen=True, kw_only=True)
class HostPlan:
    steps: Mapping[str, Issue | Trust] = field(default_factory=dict)
    """By host."""
    gone: tuple[str, ...] = ()
    """Keys of the Secret that belong to no host of the region."""
    until: float | None = None
    """When to look again, in seconds since 1970. None: when another Secret has changed."""


def host_plan(
    data: Mapping[str, bytes],
    wanted: Mapping[str, Collection[str]],
    *,
    agents: Files,
    authority: bytes,
    now: float,
) -> HostPlan:
    """data: what the Secret holds. wanted: the names in each host's certificate. agents: what theirs holds.
    authority: the region's, in PEM."""
    steps: dict[str, Issue | Trust] = {}
    looks = []
    for host, dns_names in wanted.items():
        certificate, key, trusted = (data.get(names.host_file(host, file)) for file in names.TLS_FILES)
        found = replace(agents, certificate=certificate, key=key or b"") if certificate else None
        step = next_step(found, authority=authority, wanted=dns_names, now=now, taken_up=True)
        if isinstance(step, Issue):
            steps[host] = replace(step, authorities=agents.authorities)
        elif trusted != agents.authorities:
            steps[host] = Trust(
                authorities=agents.authorities, why="the CAs that the agents trust have changed"
            )
        elif isinstance(step, Keep):
            looks.append(step.until)
    own = {names.host_file(host, file) for host in wanted for file in names.TLS_FILES}
    return HostPlan(steps=steps, gone=tuple(sorted(data.keys() - own)), until=min(looks, default=None))


def all_trust(authority: bytes, data: Mapping[str, bytes], hosts: Collection[str], now: float) -> bool:
    """Whether all hosts have had the time to fetch an authority. Then agents may show its certificates."""
    if not hosts:
        return True
    made, own = read(authority), authority.strip()
    return (
        made is not None
        and now - made.not_valid_before_utc.timestamp() >= TAKE_UP_SECONDS
        and all(own in data.get(names.host_file(host, "ca.crt"), b"") for host in hosts)
    )
