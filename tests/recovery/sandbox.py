"""Run a static program with its own root directory and network, as a container runtime would.

Velero's pods need both: they use fixed paths such as `/host_pods`, and every node agent listens on port 8080.
The program can reach only the forwarded loopback ports. Without root, this needs user namespaces.

This script starts once for each pod, so it imports only the standard library.
"""

import argparse
import ctypes
import fcntl
import os
import select
import socket
import struct
import threading
from contextlib import suppress
from pathlib import Path

_LIBC = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWNS, _CLONE_NEWUSER, _CLONE_NEWNET = 0x20000, 0x10000000, 0x40000000
_MS_BIND, _MS_REC, _MS_PRIVATE = 0x1000, 0x4000, 0x40000
_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1


def _check(result: int, action: str) -> None:
    if result != 0:
        raise SystemExit(f"cannot {action}: {os.strerror(ctypes.get_errno())}")


def _enter_namespaces() -> None:
    user, group = os.geteuid(), os.getegid()
    if user != 0:
        _check(_LIBC.unshare(_CLONE_NEWUSER), "create a user namespace")
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"0 {user} 1")
        Path("/proc/self/gid_map").write_text(f"0 {group} 1")

    _check(_LIBC.unshare(_CLONE_NEWNS | _CLONE_NEWNET), "create the mount and network namespaces")
    _check(_LIBC.mount(None, b"/", None, _MS_REC | _MS_PRIVATE, None), "make the mounts private")
    with socket.socket() as handle:
        fcntl.ioctl(handle, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


def _bind(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    if source.is_dir():
        target.mkdir(exist_ok=True)
    else:
        target.touch()
    _check(_LIBC.mount(bytes(source), bytes(target), None, _MS_BIND | _MS_REC, None), f"mount {source}")


def _mount_full_disk(target: Path) -> None:
    target.mkdir(exist_ok=True)
    # The root directory takes the only inode.
    _check(_LIBC.mount(b"tmpfs", bytes(target), b"tmpfs", 0, b"nr_inodes=1"), f"mount {target}")


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while chunk := source.recv(65536):
            target.sendall(chunk)
    with suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _forward_connection(client: socket.socket) -> None:
    with suppress(OSError), client, socket.create_connection(client.getsockname()) as server:
        requests = threading.Thread(target=_copy, args=(client, server), daemon=True)
        requests.start()
        _copy(server, client)
        requests.join()


def _forward_ports(channel: socket.socket, count: int) -> None:
    """Receive the sandbox's listeners, and connect their clients to the same addresses outside it."""
    _, descriptors, _, _ = socket.recv_fds(channel, 1, count)
    listeners = [socket.socket(fileno=each) for each in descriptors]
    while True:
        readable, _, _ = select.select([channel, *listeners], [], [])
        if channel in readable:
            return
        for listener in readable:
            client, _ = listener.accept()
            threading.Thread(target=_forward_connection, args=(client,), daemon=True).start()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--root", type=Path, required=True)
    parser.add_argument("--port", type=int, action="append", required=True, help="forward this port")
    parser.add_argument("--bind", type=Path, nargs=2, action="append", default=[], metavar=("FROM", "TO"))
    parser.add_argument("--full-disk", type=Path, help="mount a file system without free space here")
    parser.add_argument("command", nargs="+")
    options = parser.parse_args()

    inside, outside = socket.socketpair()
    if os.fork() == 0:
        inside.close()
        _forward_ports(outside, len(options.port))
        return
    # The forwarder exits when the program's exit closes this socket.
    inside.set_inheritable(True)

    _enter_namespaces()
    listeners = [socket.create_server(("127.0.0.1", port)) for port in options.port]
    socket.send_fds(inside, [b"."], [each.fileno() for each in listeners])

    for source, target in options.bind:
        _bind(source, options.root / target.relative_to("/"))
    if options.full_disk:
        _mount_full_disk(options.root / options.full_disk.relative_to("/"))
    os.chroot(options.root)
    os.chdir("/")
    os.execv(options.command[0], options.command)


if __name__ == "__main__":
    main()
