"""List the TCP addresses on which a process listens. Run as `python -m tests.listening PID`."""

import ipaddress
import sys
from pathlib import Path

_STATE_LISTEN = "0A"
"""The state of a listening socket in /proc/net/tcp."""


def listening_addresses(pid: int) -> set[str]:
    """Return the addresses with their ports, such as `127.0.0.1:8080`, `0.0.0.0:8081` or `:::8081`."""
    links = (link.readlink() for link in Path(f"/proc/{pid}/fd").iterdir() if link.is_symlink())
    sockets = {str(target).removeprefix("socket:[").removesuffix("]") for target in links}
    addresses = set()
    for table in ("tcp", "tcp6"):
        for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]:
            _, local, _, state, *_ = fields = line.split()
            if state == _STATE_LISTEN and fields[9] in sockets:
                address, _, port = local.partition(":")
                addresses.add(f"{_address(address)}:{int(port, 16)}")
    return addresses


def _address(text: str) -> str:
    """Decode an address, which the kernel prints as 32-bit words in host byte order."""
    chunks = [text[start : start + 8] for start in range(0, len(text), 8)]
    packed = b"".join(int(chunk, 16).to_bytes(4, sys.byteorder) for chunk in chunks)
    return str(ipaddress.ip_address(packed))


if __name__ == "__main__":
    print("listens on", *sorted(listening_addresses(int(sys.argv[1]))))
