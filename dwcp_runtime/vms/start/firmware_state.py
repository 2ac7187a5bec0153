"""Shell commands that restore a VM's UEFI variables and TPM state, and set a new console password.

They run in the VM's directory on the target host.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from dwcp_runtime.vms.hardware import NVRAM_FILE, PASSWORD_FILE
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM, state_file
from dwcp_runtime.vms.start.start_script import RemotePoint, comment

PASSWORD_PLACEHOLDER: Final = "@PASSWORD@"
"""Stands in for the new password in domain XML."""

_OTHER_FORMAT: Final = (
    "This host's firmware stores UEFI variables in a different format, so the VM starts with the defaults. "
    "It boots from the first disk that it finds and may ask for a recovery key."
)
_NEW_PASSWORD: Final = (
    "password=$(head -c 6 /dev/urandom | base64 | tr +/ ab)",
    '[ "${#password}" = 8 ]',
)
SHOW_PASSWORD: Final = 'echo "The graphical console has a new password: $password"'
_LIBVIRT_TPM_DIR: Final = "/var/lib/libvirt/swtpm"
_TPM_STATE_NAME: Final = "tpm2-00.permall"
"""swtpm's name for its state file."""

TPM_FILE: Final = f"tpm/{_TPM_STATE_NAME}"
TPM_SOCKET: Final = "tpm/socket"
"""For a standalone QEMU, relative to the VM's directory."""


def libvirt_tpm_path(uuid: str) -> str:
    """Return the path at which libvirt stores the TPM state of the domain with this UUID."""
    return f"{_LIBVIRT_TPM_DIR}/{uuid}/tpm2/{_TPM_STATE_NAME}"


def _download(point: RemotePoint, name: str) -> Iterator[str]:
    file = state_file(name)
    yield f'retry -sS -o "$WORK/{file}" "$COPY/{file}"'
    yield f"""(cd "$WORK" && echo '{point.state[name].sha256}  {file}' | sha256sum -c --quiet)"""


def _unless_present(file: str, lines: Iterable[str]) -> Iterator[str]:
    """Keep the file of an earlier run, because the VM may have written to it."""
    yield f"if ! exists {file}; then"
    yield from (f"  {each}" for each in lines)
    yield "fi"


def new_password() -> Iterator[str]:
    """Generate a console password, show it once, and store it in a file that only this user can read."""
    store = ('printf %s "$password" > "$WORK/password"', f'put "$WORK/password" {PASSWORD_FILE}')
    return _unless_present(PASSWORD_FILE, [*_NEW_PASSWORD, *store, SHOW_PASSWORD])


def insert_password(xml_path: str) -> Iterator[str]:
    """Generate a console password and insert it into the domain XML. `xml_path` must be quoted."""
    yield from _NEW_PASSWORD
    yield from comment("Pass the password on standard input because all users can see command lines.")
    yield f'echo "s|{PASSWORD_PLACEHOLDER}|$password|" | sed -i -f /dev/stdin {xml_path}'


def files_used_by_domain(point: RemotePoint, definition: str) -> list[str]:
    """Return the names of the recovery point's state files that this domain XML uses."""
    elements = {NVRAM: "<nvram>", TPM: "<tpm "}
    return [name for name, element in elements.items() if name in point.state and element in definition]


def download_files(point: RemotePoint, names: Iterable[str]) -> Iterator[str]:
    """Download these state files into the work directory."""
    for name in names:
        yield from _download(point, name)


def restore_for_libvirt(point: RemotePoint, names: Sequence[str], uuid: str) -> Iterator[str]:
    """Restore the downloaded files to a domain that has never run. `$nvram` names its variables file."""
    if not names:
        return
    if TPM in names:
        yield f"tpm={libvirt_tpm_path(uuid)}"
        yield from comment("If this VM has run on this host before, back up the TPM state of its old disks.")
        yield '[ ! -e "$tpm" ] || cp "$tpm" "$(mktemp tpm-backup.XXXXXX)"'
    yield from comment("Let libvirt create the VM's state files, then restore their content.")
    yield f"virsh start --paused {uuid} > /dev/null"
    yield f"virsh destroy {uuid} > /dev/null"
    if TPM in names:
        yield f'cat "$WORK/{state_file(TPM)}" > "$tpm"'
    if NVRAM in names:
        yield "kind=raw"
        yield '[ "$(head -c 3 "$nvram")" != QFI ] || kind=qcow2'
        yield f"""if qemu-img info -f $kind "$nvram" | grep -qF '({point.state[NVRAM].size} bytes)'; then"""
        yield f'  qemu-img convert -n -f raw -O $kind "$WORK/{state_file(NVRAM)}" "$nvram"'
        yield "else"
        yield f"  echo {shlex.quote(_OTHER_FORMAT)}"
        yield "fi"
        yield 'record "$nvram" "$nvram"'
    yield "rm " + " ".join(f'"$WORK/{state_file(name)}"' for name in names)


def qemu_files(point: RemotePoint) -> list[str]:
    """Return the files that hold the state of a standalone QEMU."""
    return [
        *([NVRAM_FILE] if NVRAM in point.state else []),
        *([TPM_FILE, TPM_SOCKET] if TPM in point.state else []),
    ]


def restore_for_qemu(point: RemotePoint) -> Iterator[str]:
    """Download the state files to where a standalone QEMU reads them, unless they exist already."""
    if TPM in point.state:
        yield "mkdir -p tpm"
    for name, file in ((NVRAM, NVRAM_FILE), (TPM, TPM_FILE)):
        if name in point.state:
            yield from _unless_present(
                file, [*_download(point, name), f'put "$WORK/{state_file(name)}" {file}']
            )


def start_tpm() -> Iterator[str]:
    """Start swtpm for a QEMU that has the options from `tpm_options`."""
    yield from comment("swtpm exits when the VM does.")
    yield 'swtpm socket --tpm2 --daemon --terminate --tpmstate dir="$PWD/tpm" \\'
    yield f"  --ctrl type=unixio,path={TPM_SOCKET}"


def tpm_options(architecture: str) -> Iterator[list[str]]:
    yield ["-chardev", f"socket,id=tpm,path={TPM_SOCKET}", "-tpmdev", "emulator,id=tpm0,chardev=tpm"]
    yield ["-device", f"{'tpm-tis-device' if architecture == 'aarch64' else 'tpm-tis'},tpmdev=tpm0"]
