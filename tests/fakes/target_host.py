"""A host on which failover and migration scripts run, with a failure injected at any command.

The shell and the file utilities are real. Stand-ins for the hypervisors write files where the real ones do,
and refuse what the real ones refuse. `curl` reads from a directory. Every program counts its calls in one
file.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from tests.fakes import hypervisor_tools

_UTILITIES: Final = (
    "base64 cat chmod cmp cp date df dirname find grep head id mkdir mktemp mv rm rmdir sed sha256sum stat "
    "sync tr"
)

_STEP: Final = """\
#!/bin/sh
PATH=$REAL_PATH
echo "${0##*/} $*" >> "$TARGET_ROOT/calls"
step=0
while read -r call; do step=$((step + 1)); done < "$TARGET_ROOT/calls"
if [ "$step" = "$FAIL_AT" ]; then
  [ "$FAILURE" != kill ] || kill -s KILL 0
  exit 1
fi
"""

TOOLS: Final = {
    name: f'exec {shlex.join([sys.executable, "-IS", hypervisor_tools.__file__, name])} "$@"'
    for name in ("qm", "pvesh", "pvesm", "kubectl")
}

_STAND_INS: Final = {
    **TOOLS,
    "sleep": "",
    "systemctl": "",
    "pgrep": "exit 1",
    "swtpm": "echo written > tpm/tpm2-00.permall; echo written > tpm/socket",
    "dwcp": 'echo "ExecStart=dwcp $*"',
    "curl": """\
out=/dev/stdout
while [ $# -gt 1 ]; do [ "$1" != -o ] || out=$2; shift; done
path=${1%%[?]*}
case "$path" in */takeover) ;; *) cat "$TARGET_ROOT/served/${path##*/}" > "$out" ;; esac""",
    "qemu-img": """\
case "$1" in
  create) echo overlay > "${10}" ;;
  convert) cat "$7" > "$8" ;;
  info) echo '(540672 bytes)' ;;
esac""",
    "qemu-system-x86_64": """\
[ "$2" != help ] || exit 0
for word; do
  case "$word" in
    file:* | unix:*) word=${word#*:}; echo written > "${word%%,*}" ;;
    *.pid) echo written > "$word" ;;
    *file=nvram.fd* | *=vda.qcow2*)
      word=${word##*file=}; word=${word##*filename=}; echo ran >> "${word%%,*}" ;;
  esac
done""",
    "virsh": """\
for last; do :; done
domain="$TARGET_ROOT/objects/$last"
value() { sed -n "s|.*<$1>\\(.*\\)</$1>.*|\\1|p" "$2"; }
fail() { echo "error: $*" >&2; exit 1; }
case "$1" in
  undefine | destroy | domstate | dumpxml | start | autostart)
    [ -e "$domain.xml" ] || fail "failed to get domain '$last'" ;;
esac
case "$1" in
  list) for each in "$TARGET_ROOT"/objects/*.xml; do [ ! -e "$each" ] || value "${3#--}" "$each"; done ;;
  help) echo --keep-tpm ;;
  net-list) echo default ;;
  domcapabilities) echo '<value>efi</value><value>emulator</value>' ;;
  define)
    own="$TARGET_ROOT/objects/$(value uuid "$2").xml"
    ! grep -q '<shareable' "$2" || fail "shared access requires use of supported storage format"
    ! grep -q '<boot dev' "$2" || ! grep -q '<boot order' "$2" ||
      fail "per-device boot elements cannot be used together with os/boot elements"
    for each in "$TARGET_ROOT"/objects/*.xml; do
      [ -e "$each" ] || continue
      if [ "$(value name "$each")" = "$(value name "$2")" ]; then
        [ "$each" = "$own" ] || fail "domain already exists with another uuid"
      else
        [ "$each" != "$own" ] || fail "domain is already defined with this uuid"
      fi
    done
    cp "$2" "$own" ;;
  undefine)
    case "$*" in *-nvram*) ;; *) [ ! -e "$(value nvram "$domain.xml")" ] || fail "domain has nvram" ;; esac
    rm -f "$domain.xml" "$domain.autostart" ;;
  autostart) : > "$domain.autostart" ;;
  destroy) [ -e "$domain.on" ] || fail "domain is not running"; rm "$domain.on" ;;
  blockpull | secret-undefine) ;;
  domstate) if [ -e "$domain.on" ]; then echo running; else echo 'shut off'; fi ;;
  dumpxml) grep -v /points/ "$domain.xml" ;;
  secret-define | secret-set-value) cat > /dev/null ;;
  start)
    [ ! -e "$domain.on" ] || fail "Domain is already active"
    sed -n 's|.*<source path="\\([^"]*\\)".*|\\1|p' "$domain.xml" | while read -r log; do
      echo log > "$log"
    done
    value nvram "$domain.xml" | while read -r nvram; do
      [ "$2" = --paused ] && [ -e "$nvram" ] || echo variables >> "$nvram"
    done
    [ "$2" = --paused ] ||
    sed -n 's|.*<source file="\\([^"]*\\)".*|\\1|p' "$domain.xml" | while read -r disk; do
      echo ran >> "$disk"
    done
    : > "$domain.on" ;;
  *) fail "unknown command: '$1'" ;;
esac""",
}

Failure = Literal["error", "kill"]
"""The command fails, or the script and everything that it started is killed."""


@dataclass(frozen=True)
class Result:
    code: int
    output: str
    calls: list[str]


def install_programs(directory: Path) -> None:
    """Write the programs once. They keep their state in the directory of the `TargetHost` that runs them."""
    real = {name: f'exec {name} "$@"' for name in _UTILITIES.split()}
    for name, body in (real | _STAND_INS).items():
        (directory / name).write_text(f"{_STEP}{body}\n")
        (directory / name).chmod(0o755)


def create_proxmox_node(root: Path, configurations: Path) -> None:
    """Lay out `/etc/pve` below `root`. The VM configurations of the local node are in `configurations`."""
    node = root / "etc/pve/nodes/local/qemu-server"
    node.parent.mkdir(parents=True)
    for link in (node, root / "etc/pve/qemu-server"):
        link.symlink_to(configurations)
    (root / "etc/pve/.members").write_text('{\n"nodename": "local",\n"version": 0\n}\n')


class TargetHost:
    def __init__(self, root: Path, programs: Path) -> None:
        self.root = root
        self.disks, self.objects, self.served = (root / name for name in ("vm disks", "objects", "served"))
        """`objects` has a file for each libvirt domain, Proxmox VM and Kubernetes object."""
        self._programs = programs
        for directory in (self.disks, self.objects, self.served):
            directory.mkdir(mode=0o711, parents=True)
        create_proxmox_node(root, self.objects)

    def run(self, script: str, *, fail_at: int = 0, failure: Failure = "error") -> Result:
        """Run `script` in the disk directory. Call number `fail_at` fails, counting from 1."""
        calls = self.root / "calls"
        calls.write_text("")
        environment = {
            "PATH": f"{self._programs}:{os.environ['PATH']}",
            "REAL_PATH": os.environ["PATH"],
            "TARGET_ROOT": str(self.root),
            "DWCP_PROXMOX_ROOT": str(self.root),
            "TMPDIR": str(self.disks),
            "FAIL_AT": str(fail_at),
            "FAILURE": failure,
        }
        process = subprocess.run(
            ["sh", "-c", f"cd {shlex.quote(str(self.disks))}\n{script}"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=environment,
            start_new_session=True,
        )
        return Result(process.returncode, process.stdout, calls.read_text().splitlines())
