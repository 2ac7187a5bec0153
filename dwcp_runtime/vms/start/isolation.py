"""Disconnect the network interfaces whose firewall rules, VLAN or other isolation is not restored. No I/O.

The VM still starts, so its console is available, and connecting the interface needs no second failover.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from dwcp_runtime.vms.hardware import Hardware, Nic
from dwcp_runtime.vms.start.start_script import StartScript

LOST_PREFIX: Final = "the isolation of network interface "
"""Begins the entries of a script's `lost` that `dwcp failover` reports."""


def report_disconnected(interface: str, settings: tuple[str, ...], script: StartScript) -> None:
    script.shortfalls.append(
        f"{LOST_PREFIX}{interface} ({', '.join(settings)}). The interface is disconnected: connect it after "
        "you have isolated it on the target"
    )


def disconnect_isolated(hardware: Hardware, script: StartScript) -> Hardware:
    """Return the hardware for a VM that is rebuilt on the target, where no isolation setting carries over."""
    nics: list[Nic] = []
    for number, nic in enumerate(hardware.nics, start=1):
        if nic.isolation:
            report_disconnected(nic.mac or str(number), nic.isolation, script)
        nics.append(replace(nic, is_connected=nic.is_connected and not nic.isolation))
    return replace(hardware, nics=tuple(nics))
