"""The shell scripts that a migration runs on the target host. No I/O.

The target directory may hold the files of other VMs. `start.ownership` explains how they are protected.

The marker `never-ran` is in the VM's work directory. Release c649cb13 wrote `.never-ran` next to the disks,
and that marker counts only if it names the same disk content.

Unlike a failover, a migration undefines an earlier instance of the VM on the target. It keeps whatever it
would overwrite in a `before-*` subdirectory of the disk directory.
"""

from __future__ import annotations

import re
import shlex
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final
from xml.etree import ElementTree

from charts_py.contract.processes.commands import TLS_MOUNT
from dwcp_runtime.vms.hardware import NVRAM_FILE
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.store_layout import thin_disk_etag, thin_file
from dwcp_runtime.vms.recovery_points.vm_config import failover_ids_in_domain
from dwcp_runtime.vms.start import ownership
from dwcp_runtime.vms.start.firmware_state import libvirt_tpm_path
from dwcp_runtime.vms.start.start_script import MISSING_HEADER, write_file

_NEVER_RAN: Final = '"$WORK/never-ran"'
"""Exists from the download of a VM's disks until the VM first starts. Its content identifies the disks."""

_OLD_NEVER_RAN: Final = '"$folder/.never-ran"'
"""The marker of earlier releases. It does not name its VM, so it counts only for the same disk content."""


def _content_id(record: Record) -> str:
    return "-".join(thin_disk_etag(disk) for disk in record.disks)


def _disk_files(record: Record) -> list[str]:
    return [thin_file(disk.name) for disk in record.disks]


def _marker_matches(marker: str, record: Record) -> str:
    return f'[ "$(cat {marker} 2> /dev/null)" = {_content_id(record)} ]'


@dataclass(frozen=True, kw_only=True)
class TargetScripts:
    """Builds the scripts for the VM with this UUID, whose disks go to `directory`."""

    directory: str
    uuid: str

    def _script(self, *lines: str) -> str:
        work = ownership.work_directory(self.uuid)
        head = f'folder={shlex.quote(self.directory)}\nWORK="$folder/{work}"'
        return "\n".join([head, ownership.FUNCTIONS, *lines, ""])

    def state(self, record: Record | None) -> str:
        """Print `absent`, or the domain's state, `never ran` if that is so, and the domain XML."""
        old = "false" if record is None else _marker_matches(_OLD_NEVER_RAN, record)
        return self._script(
            "all=$(virsh list --all --uuid) || exit",
            f'case "$all" in *{self.uuid}*) ;; *) echo absent; exit ;; esac',
            f"virsh domstate {self.uuid} | head -n 1",
            f"if [ -e {_NEVER_RAN} ] || {old}; then echo never ran; fi",
            f"virsh dumpxml --inactive --security-info {self.uuid}",
        )

    def prerequisites(self, record: Record | None, size: int, back: str | None) -> str:
        """List what the host lacks, in addition to what the region's script checks. `size` is in bytes."""
        requirements = {
            '[ "$(id -u)" = 0 ]': "root access: use --to root@HOST",
            "command -v virsh > /dev/null": "virsh (Debian: libvirt-daemon-system and libvirt-clients)",
            "command -v curl > /dev/null": "curl",
            f'[ "$(free)" -ge {size >> 10} ]': f"disk space in {self.directory}: {size >> 20} MiB are needed",
        }
        if record is not None:
            resumed = f"{_marker_matches(_NEVER_RAN, record)} || {_marker_matches(_OLD_NEVER_RAN, record)}"
            for disk in _disk_files(record):
                discarded = f'([ -e {_NEVER_RAN} ] && cd "$folder" && is_ours {disk})'
                test = f'! exists "$folder/{disk}" || {resumed} || {discarded}'
                requirements[test] = (
                    f"an unused file name: {self.directory}/{disk} already exists. Move it, or use another "
                    "--folder"
                )
        if back is not None:
            requirements |= {
                "command -v dwcp > /dev/null": "dwcp, which --back needs to replicate the VM",
                "[ -d /run/systemd/system ]": "systemd, which --back needs to run dwcp protect",
                f"[ -e {TLS_MOUNT}/tls.key ]": f"a host certificate in {TLS_MOUNT}, which --back needs",
            }
        return self._script(
            "place=$folder missing=",
            'until [ -d "$place" ]; do place=$(dirname "$place") || exit; done',
            "free() { df -kP \"$place\" | awk 'NR == 2 { print $4 }'; }",
            'lacks() { missing="$missing\n- $1"; }',
            *(
                f"{{ {test}; }} || lacks {shlex.quote(description)}"
                for test, description in requirements.items()
            ),
            f'[ -z "$missing" ] || {{ echo "{MISSING_HEADER}$missing"; exit 1; }}',
        )

    def claim(self, record: Record) -> str:
        """Discard our download of any other recovery point, and mark the VM as never started."""
        return self._script(
            "set -e",
            # The marker allows `discard` to undefine the domain, so it must not cover an existing one.
            "all=$(virsh list --all --uuid)",
            f'case "$all" in *{self.uuid}*) echo "A VM with this UUID already exists."; exit 1 ;; esac',
            'mkdir -p -m 711 "$folder"',
            'cd "$folder"',
            # The region's script verifies the disks of an interrupted download of the same content.
            f"if ! {_marker_matches(_NEVER_RAN, record)} && ! {_marker_matches(_OLD_NEVER_RAN, record)}; "
            "then",
            *_DISCARD_ALL,
            *ownership.require_free(_disk_files(record)),
            "fi",
            'mkdir -p -m 700 "$WORK"',
            f"echo {_content_id(record)} > {_NEVER_RAN}",
            f"! {_marker_matches(_OLD_NEVER_RAN, record)} || rm {_OLD_NEVER_RAN}",
        )

    def record_disks(self, record: Record) -> str:
        """Record the disks that the region's script has just verified. Older regions do not record them."""
        commands = (f"is_ours {disk} || record {disk} {disk}" for disk in _disk_files(record))
        return self._script("set -e", 'cd "$folder"', *commands)

    def start(self) -> str:
        """Start the VM. The marker is removed first, and restored only if the VM certainly did not start."""
        return self._script(
            f"disks=$(cat {_NEVER_RAN} 2> /dev/null)",
            f"rm -f {_NEVER_RAN} && sync || exit",
            f"if virsh start {self.uuid}; then",
            f"  {ownership.REMOVE_WORK_DIRECTORY} 2> /dev/null",
            "  exit 0",
            "fi",
            f"state=$(virsh domstate {self.uuid} | head -n 1)",
            f'[ -z "$disks" ] || [ "$state" != "shut off" ] || echo "$disks" > {_NEVER_RAN}',
            "exit 1",
        )

    def discard(self) -> str:
        """Undefine a VM that has never run, and delete the files that the migration created for it."""
        uuid = self.uuid
        return self._script(
            "set -e",
            "all=$(virsh list --all --uuid)",
            f'case "$all" in *{uuid}*)',
            f'  [ -e {_NEVER_RAN} ] || {{ echo "the VM may have run on this host"; exit 1; }}',
            f"  virsh undefine --keep-nvram {uuid}",
            "  all=$(virsh list --all --uuid)",
            f'  case "$all" in *{uuid}*) echo "the VM has just been started"; exit 1 ;; esac ;;',
            "esac",
            f"[ -e {_NEVER_RAN} ] || exit 0",
            'cd "$folder"',
            *_DISCARD_ALL,
        )

    def move_aside(self, definition: str, record: Record) -> tuple[str, str]:
        """Return the directory for an older instance of the VM, and the script that moves the instance there.

        Only the instance's own files move, and only if the new instance needs their names.
        """
        root = ElementTree.fromstring(definition)
        starts = failover_ids_in_domain(definition)
        aside_dir = f"{self.directory}/before-{starts[-1][:8] if starts else f'first-{self.uuid[:8]}'}"
        needed = {PurePosixPath(self.directory, name): name for name in (*_disk_files(record), NVRAM_FILE)}
        moved = []
        for disk in root.iterfind("devices/disk"):
            source = disk.find("source")
            shared = disk.find("shareable") is not None or disk.find("readonly") is not None
            if (
                source is not None
                and not shared
                and (name := needed.get(PurePosixPath(source.get("file", ""))))
            ):
                source.set("file", f"{aside_dir}/{name}")
                moved.append(name)
        for variables in root.iterfind("os/nvram"):
            if name := needed.get(PurePosixPath(variables.text or "")):
                variables.text = f"{aside_dir}/{name}"
                moved.append(name)
        tpm = libvirt_tpm_path(self.uuid)
        return aside_dir, self._script(
            "set -e",
            "umask 077",
            f'mkdir -p -m 711 "$folder" {shlex.quote(aside_dir)}',
            'mkdir -p "$WORK"',
            f"cd {shlex.quote(aside_dir)}",
            *write_file('"$WORK/previous.xml"', ElementTree.tostring(root, encoding="unicode")),
            'cmp -s "$WORK/previous.xml" domain.xml || move "$WORK/previous.xml" domain.xml',
            f"if [ -e {tpm} ] && ! cmp -s {tpm} {PurePosixPath(tpm).name}; then",
            f'  cp {tpm} "$WORK/previous.tpm"',
            f'  move "$WORK/previous.tpm" {PurePosixPath(tpm).name}',
            "fi",
            *(f'! exists "$folder/{name}" || move "$folder/{name}" {name}' for name in moved),
            f"virsh undefine --keep-nvram --checkpoints-metadata {self.uuid}",
        )


_DISCARD_ALL: Final = (
    f'if [ -e {_NEVER_RAN} ] && [ -e "$WORK/created" ]; then',
    # A changed file shows that the VM was started manually. It then needs its unchanged disks as well.
    "  changed=",
    "  while read -r inode size time name; do",
    '    ! exists "$name" || is_ours "$name" || changed=yes',
    '  done < "$WORK/created"',
    '  [ -n "$changed" ] || while read -r inode size time name; do discard "$name"; done < "$WORK/created"',
    "fi",
    f'[ ! -d "$WORK" ] || {ownership.REMOVE_WORK_DIRECTORY}',
)


def install_protect_service(name: str, receiver: str, *, units: str = "/etc/systemd/system") -> str:
    """Install a service that replicates the VM, unless one already replicates all VMs. Print the service."""
    vm, to, pair = shlex.quote(name), shlex.quote(receiver), shlex.quote(f"{name} {receiver}")
    unit = f"protect-{re.sub('[^A-Za-z0-9:_.-]', '-', name)}"
    return f"""\
all=$(pgrep -af 'dwcp protect .*--all' | grep -F -e {to} | grep -vF -e --except) && {{ echo "$all"; exit; }}
unit={shlex.quote(f"{units}/{unit}.service")}
if [ ! -e "$unit" ] && [ ! -L "$unit" ]; then
  new=$(mktemp "$unit.XXXXXX") || exit
  trap 'rm -f -- "$new"' EXIT
  dwcp protect {vm} {to} --unit > "$new" && chmod 644 "$new" && mv -n -T -- "$new" "$unit" || exit
fi
grep -qF -e {pair} "$unit" || {{ echo "$unit already exists and replicates to another destination"; exit 1; }}
systemctl daemon-reload && systemctl --quiet enable --now {unit} && echo {unit}
"""
