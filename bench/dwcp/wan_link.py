"""Emulate a WAN link between two network namespaces, with netem or with the tool given by `--wan`."""

from __future__ import annotations

import contextlib
import json
import math
import os
import shlex
import subprocess
from argparse import ArgumentTypeError
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from bench.measure import MeasureError, build_argv, run_command

_MEBIBYTE: Final = 1 << 20


class LinkProfile(NamedTuple):
    """The properties of a link.

    The rate applies in each direction, and 0 means unlimited. `loss` is the probability for each packet.
    """

    rate_mbit: float
    rtt_ms: float
    loss: float

    def __str__(self) -> str:
        rate = f"{self.rate_mbit:g} Mbit/s" if self.rate_mbit else "no rate limit"
        return f"{rate}, RTT {self.rtt_ms:g} ms, loss {self.loss:g}"

    def bytes_in(self, seconds: float) -> int:
        """Return the bytes that the link carries in `seconds`, rounded to whole MiB and at least 1 MiB."""
        return max(1, round(self.rate_mbit * 1e6 / 8 * seconds / _MEBIBYTE)) * _MEBIBYTE

    @property
    def payload_mbit(self) -> float:
        """Return the maximum TCP payload rate, which is infinite without a rate limit.

        The IPv4 and TCP headers with timestamps take 52 bytes of each 1500-byte packet.
        """
        return self.rate_mbit * (1500 - 52) / 1500 if self.rate_mbit else math.inf


MATRIX: Final = tuple(
    LinkProfile(rate, rtt, loss)
    for rate in (200, 1000)
    for rtt in (10, 50, 150)
    for loss in (0, 1e-4, 1e-3, 1e-2)
)
IMAGE: Final = LinkProfile(200, 50, 0)
"""The link for transfers of disk images."""
QUICK: Final = (IMAGE, LinkProfile(200, 50, 1e-2))
REPRESENTATIVE: Final = (
    *(LinkProfile(1000, 10, 0), LinkProfile(200, 50, 1e-3)),
    *(LinkProfile(1000, 50, 1e-3), LinkProfile(200, 150, 1e-2)),
)
"""A short clean link, a long lossy link, and typical ones in between. The other tools perform much the same
on neighboring profiles.
"""
UNLIMITED: Final = LinkProfile(0, 10, 0)
"""Used to measure the throughput limit of the emulator itself."""


def parse_profile(text: str) -> LinkProfile:
    """Parse `RATE:RTT:LOSS`, such as `1000:50:1e-3`. Raises ArgumentTypeError if it is invalid."""
    try:
        rate, rtt, loss = map(float, text.split(":"))
    except ValueError:
        raise ArgumentTypeError(
            f"{text!r} is not a valid profile: use RATE:RTT:LOSS, such as 1000:50:1e-3"
        ) from None
    if not (0 < rate <= 1e5 and 0 < rtt <= 1e4 and 0 <= loss < 1):
        raise ArgumentTypeError(
            f"{text!r}: the rate is above 0 Mbit/s, the RTT above 0 ms, the loss from 0 to below 1"
        )
    return LinkProfile(rate, rtt, loss)


def priority(profile: LinkProfile) -> tuple[object, ...]:
    """Return a sort key that puts the most informative links first.

    The representative links come first. The rest follow by loss: none, 1e-3, 1e-2, and then any other.
    """
    return profile not in REPRESENTATIVE, {0: 0, 1e-3: 1, 1e-2: 2}.get(profile.loss, 3), profile


_QUEUE_MS: Final = 50.0
"""Depth of the queue in front of the rate limiter."""
_PACKET_BYTES: Final = 1500

_NETEM_SCRIPT: Final = """\
netem={netem}
ip netns add {a}
ip netns add {b}
ip link add dwcp-a netns {a} type veth peer name dwcp-b netns {b}
ip -n {a} addr add 10.99.0.1 peer 10.99.0.2 dev dwcp-a
ip -n {b} addr add 10.99.0.2 peer 10.99.0.1 dev dwcp-b
for end in {a}/dwcp-a {b}/dwcp-b; do
    ip -n ${{end%/*}} link set lo up
    ip -n ${{end%/*}} link set ${{end#*/}} up
    tc -n ${{end%/*}} qdisc add dev ${{end#*/}} root netem $netem
    # Minimum, default and maximum bytes: enough for 10 Gbit/s at 200 ms.
    ip netns exec ${{end%/*}} sysctl -qw net.ipv4.tcp_{{r,w}}mem='4096 131072 268435456'
done"""


@dataclass(frozen=True, kw_only=True)
class Endpoint:
    """One end of a link: its IP address, and the network namespace in which its commands run."""

    address: str
    namespace: str | None = None

    @property
    def prefix(self) -> tuple[str, ...]:
        return ("ip", "netns", "exec", self.namespace) if self.namespace else ()


@dataclass(frozen=True, kw_only=True)
class Link:
    """A link on which `a` sends and `b` receives. `device` is the interface of `a`, if it counts bytes."""

    a: Endpoint
    b: Endpoint
    device: str | None = None

    def wire_bytes(self) -> int | None:
        """Return the bytes that `a` has sent and received so far, including IP and TCP headers.

        With segmentation offload, the headers of a large packet count only once.
        """
        if self.device is None:
            return None
        output = run_command("ip", "-n", self.a.namespace, "-j", "-s", "link", "show", "dev", self.device)
        counters = json.loads(output)[0]["stats64"]
        return int(counters["tx"]["bytes"]) + int(counters["rx"]["bytes"])

    @property
    def receiver_loopback(self) -> Link:
        """Return a loopback link with both ends in the namespace of `b`."""
        end = Endpoint(address="127.0.0.1", namespace=self.b.namespace)
        return Link(a=end, b=end)


LOOPBACK: Final = Link(a=Endpoint(address="127.0.0.1"), b=Endpoint(address="127.0.0.1"))


def select_emulator(wan: str | None) -> str:
    """Return the emulator to pass to `open_link`: "netem" if it is usable, and otherwise `wan`.

    Raises:
        MeasureError: Neither is available.
    """
    probe = "ip link add dwcp-probe type dummy && tc qdisc add dev dwcp-probe root netem delay 1ms"
    # The namespace and its device disappear when the command exits.
    if not subprocess.run(["unshare", "-n", "sh", "-c", probe], capture_output=True, check=False).returncode:
        return "netem"
    if wan:
        return wan
    raise MeasureError(
        "cannot emulate a link: this kernel has no netem, or you are not root; "
        "name a tool that stands in for it by --wan (make bench-dwcp WAN=...)"
    )


def describe(emulator: str) -> str:
    """Return the name of the emulator for the report."""
    if emulator == "netem":
        return emulator
    return f"`{Path(emulator.split()[0]).name}`, as this kernel has no netem"


@contextlib.contextmanager
def open_link(profile: LinkProfile, wan: str) -> Iterator[Link]:
    """Create a link with this profile using the emulator `wan`, and remove it on exit."""
    with _netem_link(profile) if wan == "netem" else _external_link(profile, wan) as (a, b):
        for end in (a, b):
            # Cached TCP metrics would let each tool start from the state that the previous one reached.
            run_command(*end.prefix, "sysctl", "-qw", "net.ipv4.tcp_no_metrics_save=1")
        route = run_command("ip", "-n", a.namespace, "-j", "route", "get", b.address)
        yield Link(a=a, b=b, device=json.loads(route)[0]["dev"])


@contextlib.contextmanager
def _netem_link(profile: LinkProfile) -> Iterator[tuple[Endpoint, Endpoint]]:
    a, b = (f"dwcp-{end}-{os.getpid()}" for end in "ab")
    try:
        run_command(*build_argv(_NETEM_SCRIPT, netem=netem_options(profile), a=a, b=b))
        yield Endpoint(address="10.99.0.1", namespace=a), Endpoint(address="10.99.0.2", namespace=b)
    finally:
        for name in (a, b):
            # Deleting a namespace also deletes its devices.
            subprocess.run(["ip", "netns", "del", name], check=False, capture_output=True)


def netem_options(profile: LinkProfile) -> str:
    """Return the netem options for one direction.

    netem's `limit` also counts packets in flight, so it must cover both the delay and the queue.
    """
    bits = (profile.rate_mbit or 10_000) * 1e6
    limit = math.ceil(bits / 8 * (profile.rtt_ms / 2 + _QUEUE_MS) / 1e3 / _PACKET_BYTES)
    loss = f" loss {profile.loss * 100:g}%" if profile.loss else ""
    rate = f" rate {profile.rate_mbit:g}mbit" if profile.rate_mbit else ""
    return f"limit {max(limit, 10)} delay {profile.rtt_ms / 2:g}ms{loss}{rate}"


@contextlib.contextmanager
def _external_link(profile: LinkProfile, wan: str) -> Iterator[tuple[Endpoint, Endpoint]]:
    # The tool removes the link when its script exits. The script exits when our end of the pipe closes,
    # however this process terminates.
    script = 'echo "$WAN_A_NS $WAN_B_NS $WAN_A_IP $WAN_B_IP"; exec cat > /dev/null'
    options = ("--rtt", profile.rtt_ms, "--rate", profile.rate_mbit, "--loss", profile.loss)
    command = [*shlex.split(wan), *map(str, (*options, "--queue", _QUEUE_MS)), "--", script]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdin and process.stdout and process.stderr
        names = process.stdout.readline().split()
        if len(names) != 4:
            process.stdin.close()
            raise MeasureError(
                f"{shlex.join(command)} did not create a link: {process.stderr.read().strip()}"
            )
        try:
            yield tuple(Endpoint(address=names[2 + end], namespace=names[end]) for end in (0, 1))  # type: ignore[misc]
        finally:
            process.communicate()
