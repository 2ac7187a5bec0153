"""Instant recovery: start a libvirt VM before its disks have been downloaded.

Each disk starts as an empty local qcow2 whose backing file is the recovery point, read over HTTP. Writes go
to the local file from the beginning, and `virsh blockpull` copies the rest while the VM runs.
"""

from __future__ import annotations

import shlex
from typing import Final
from uuid import NAMESPACE_URL, uuid5
from xml.etree.ElementTree import Element, SubElement, fromstring, indent, tostring

from charts_py.contract.access import http_paths
from dwcp_runtime.vms.recovery_points.record import Disk
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start import api_requests
from dwcp_runtime.vms.start.start_script import MARK_PARTIAL, UNVERIFIED_PREFIX, RemotePoint, comment

_READ_AHEAD_BYTES: Final = 3_670_016
"""Over a high-latency link, this copies a disk several times faster than QEMU's default."""

_STARTED_FROM_DAMAGE: Final = (
    "The VM is running, but its disks may contain this damage. Check its data, or fail over from another "
    "recovery point."
)

_NOT_VERIFIED: Final = (
    "warning: the disks have been copied, but the recovery point could not be verified again"
)

_URL_PARTS: Final = ("SCHEME", "HOST", "PORT")


def add_backing_stores(definition: str, point: RemotePoint, directory: str) -> str:
    """Return the domain XML with the recovery point as the backing store of each disk."""
    root = fromstring(definition)
    files = {f"{directory}/{thin_file(disk.name)}": thin_file(disk.name) for disk in point.record.disks}
    for disk in root.iterfind("devices/disk"):
        source, driver = disk.find("source"), disk.find("driver")
        name = None if source is None else files.get(source.get("file", ""))
        if name is None or driver is None:
            continue
        # If the replica store is temporarily unreachable, the VM pauses and the guest sees no I/O error.
        driver.attrib.update(error_policy="stop", rerror_policy="stop")
        # libvirt percent-encodes the path itself.
        path = f"{http_paths.API_VMS}/{point.vm}/points/{point.record.point_name}/{name}"
        disk.insert(2, _backing_store(path.lstrip("/"), _secret_usage(point)))
    indent(root)
    return tostring(root, encoding="unicode") + "\n"


def _backing_store(path: str, secret: str) -> Element:
    store = Element("backingStore", {"type": "network"})
    SubElement(store, "format", {"type": "qcow2"})
    source = SubElement(store, "source", {"protocol": "@SCHEME@", "name": path})
    SubElement(source, "host", {"name": "@HOST@", "port": "@PORT@"})
    auth = SubElement(source, "auth", {"username": "any"})
    # libvirt has no secret type for HTTP.
    SubElement(auth, "secret", {"type": "iscsi", "usage": secret})
    SubElement(source, "readahead", {"size": str(_READ_AHEAD_BYTES)})
    SubElement(source, "timeout", {"seconds": str(http_paths.STALL_SECONDS)})
    SubElement(store, "backingStore")
    return store


def _secret_usage(point: RemotePoint) -> str:
    return f"novacron-{point.directory_name}-{point.record.point_name}"


def insert_api_address(file: str) -> list[str]:
    """Write the address of the API into the domain XML. `file` is a quoted path."""
    return [
        "SCHEME=${API%%://*} HOST=${API#*://} PORT=80",
        '[ "$SCHEME" = http ] || PORT=443',
        'case "$HOST" in *:*[0-9]) PORT=${HOST##*:} HOST=${HOST%:*} ;; esac',
        " ".join(["sed -i", *(f'-e "s|@{each}@|${each}|"' for each in _URL_PARTS), file]),
    ]


def host_checks() -> list[str]:
    """Return commands that check what the host needs in addition to libvirt."""
    message = shlex.quote("QEMU's HTTP block driver: install qemu-block-extra or qemu-block-curl")
    return [f"""! qemu-img info "$API" 2>&1 | grep -q 'Unknown protocol' || lacks {message}"""]


def prepare_disks(point: RemotePoint) -> list[str]:
    """Return commands that create the empty disks and store the scoped token as a libvirt secret."""
    usage = f"<usage type='iscsi'><target>{_secret_usage(point)}</target></usage>"
    secret = f"<secret ephemeral='no' private='yes'><uuid>{_uuid(point)}</uuid>{usage}</secret>"
    return [
        *comment("Check the recovery point first. The disks cannot be verified once the VM writes to them."),
        'sums=$(retry -sS "$COPY/SHA256SUMS-qcow2.txt")',
        """if echo "$sums" | grep -q '^0000000000000000'; then""",
        '  echo "$sums" >&2',
        "  exit 1",
        "fi",
        *(line for disk in point.record.disks for line in _empty_disk(disk)),
        f"echo {shlex.quote(secret)} | virsh secret-define /dev/stdin > /dev/null",
        *comment("Pass the token on standard input because all users can see command lines."),
        f'printf %s "$RIGHT" | virsh secret-set-value --plain --file /dev/stdin {_uuid(point)} > /dev/null',
    ]


def _empty_disk(disk: Disk) -> list[str]:
    name, size = thin_file(disk.name), -(-disk.size // 512) * 512
    return [
        f'qemu-img create -q -f qcow2 -u -F qcow2 -b "$COPY/{name}" "$WORK/{name}" {size}',
        f"discard {name}",
        f'put "$WORK/{name}" {name}',
    ]


def _uuid(point: RemotePoint) -> str:
    """Return the UUID of the libvirt secret. It is stable, so a second run replaces the first secret."""
    return str(uuid5(NAMESPACE_URL, f"{point.api_path}/{point.record.point_name}"))


def pull_disks(point: RemotePoint, uuid: str) -> list[str]:
    """Stream the disks to this host while the VM runs."""
    lines = comment(
        "The VM is running while its disks are copied in the background. Until that finishes, the VM pauses "
        "whenever a read from the region fails, and these lines resume it. If the script is interrupted, run "
        "the remaining lines in the directory that holds the disks."
    )
    for disk in point.record.disks:
        file = thin_file(disk.name)
        backing_path = shlex.quote(f"/{point.record.point_name}/{file}")
        lines += [
            f"while virsh dumpxml {uuid} | grep -qF {backing_path}; do",
            f'  virsh blockpull --wait {uuid} "$PWD/{file}" || sleep {api_requests.RETRY_DELAY_SECONDS}',
            f"  ! LC_ALL=C virsh domstate --reason {uuid} | grep -qF 'paused (I/O error)' ||",
            f"    virsh resume {uuid} || :",
            "done",
        ]
    return [*lines, f"virsh secret-undefine {_uuid(point)} > /dev/null", *_reread_point()]


def _reread_point() -> list[str]:
    """The VM writes to the local disks, so only the replica store can check what was streamed."""
    not_verified = f'  {{ echo "{_NOT_VERIFIED}" >&2; {MARK_PARTIAL}; }}'
    return [
        *comment(
            "The first check may have used cached checksums. Have the replica store read its data again."
        ),
        'sums=$(retry -sS "$COPY/SHA256SUMS-qcow2.txt?reread=true") ||',
        not_verified,
        f"""! echo "$sums" | grep '^{UNVERIFIED_PREFIX}' >&2 ||""",
        not_verified,
        """if echo "$sums" | grep ' is damaged: ' >&2; then""",
        f'  echo "{_STARTED_FROM_DAMAGE}" >&2',
        "  exit 1",
        "fi",
    ]
