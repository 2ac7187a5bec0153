"""Shell commands that create and start a VM on Proxmox VE, and that can be repeated after any interruption.

`qm create` detects a duplicate only by its VM ID, so the script marks its VM in the description and looks
for that mark first. The mark ends with the VM ID, because a clone inherits the description.

The original VM can be in the same cluster. Its configuration outlives its node, so only a running one counts.
The script looks for it before the download and before the start, ignores clones, and also stops if an online
node does not answer in time. It stops for a VM that it created on another node, and for one that another
failover script created from the same source on an online node.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from dwcp_runtime.vms.recovery_points import proxmox_config
from dwcp_runtime.vms.recovery_points.vm_config import format_failover_tag, read_vm_uuid
from dwcp_runtime.vms.start.ownership import digest
from dwcp_runtime.vms.start.start_script import (
    EXIT_AFTER_CHECKS,
    EXIT_BEFORE_START,
    RemotePoint,
    comment,
    format_command,
)

_MARK: Final = "novacron:failover="
_INCOMPLETE: Final = "novacron:incomplete"
"""A line of the description until the VM has all of its disks."""

_MAX_NOTES: Final = 7000
"""Proxmox VE allows 8,192 characters, and the marks need up to 800."""

_SET_LAST: Final = ("boot", "protection")
"""A boot order may name only existing devices, and protection would prevent removing an incomplete VM."""

_FIND_INSTANCES: Final = r"""
  my $wanted = shift =~ s/-//gr;
  for my $path (@ARGV) {
    my ($node, $id) = $path =~ m{([^/]+)/qemu-server/(\d+)\.conf$} or next;
    open(my $file, "<", $path) or next;
    $_ = join("", <$file>) =~ s/^\[.*//msr;
    my ($base) = (/^smbios1:(?:.*[ ,])?uuid=([\w-]+)/m, /^vmgenid:\s*(\S+)/m);
    my $hash = sha1(pack("H*", $base =~ s/-//gr) . $id);
    (vec($hash, 13, 4), vec($hash, 35, 2)) = (5, 2);
    my ($tag, $owner) = /^#.*?novacron(?::|%3A)machine=([0-9a-f-]{36})\@(\d+)/m;
    print "$node/$id\n" if $wanted eq ($owner eq $id ? $tag =~ s/-//gr : unpack("H32", $hash));
  }
"""
"""Print NODE/ID for each configuration whose `proxmox_config.identity` is the first argument.

The target need not have `dwcp`, but Proxmox VE is written in Perl. `vec` sets a UUID's version and variant.
"""

_STATUS_TIMEOUT_SECONDS: Final = 30


def _vm_key(point: RemotePoint) -> str:
    return digest(point.identity, point.vm)


def _failover_id(point: RemotePoint) -> str:
    return point.failover_ids[-1] if point.failover_ids else digest(point.record.point_name)


def _stored(line: str) -> str:
    """Return a line of the description as it appears in a configuration file."""
    return "#" + line.replace(":", "%3A")


def find_vm(point: RemotePoint) -> list[str]:
    """Set `number` to the VM from an earlier run, if any. Exit if the cluster has the VM already."""
    mark = _stored(f"{_MARK}{_vm_key(point)}")
    return [
        *comment("Wait for any other run of this script, then look for a VM from an earlier run."),
        'exec 9< "$WORK"',
        "flock 9",
        'mkdir -p "$WORK"',
        'pve="${DWCP_PROXMOX_ROOT-}/etc/pve"',
        '[ -d "$pve/qemu-server" ] || { echo "This host does not run Proxmox VE." >&2; exit 1; }',
        *comment("Succeed if VM $2 is on this node, or if its node $1 is a member of the cluster right now."),
        "is_online() {",
        '  [ ! -e "$pve/qemu-server/$2.conf" ] || return 0',
        '  members=$(cat "$pve/.members") || exit 1',
        r"""  echo "$members" | grep -q "\"$1\": {.*\"online\": 1" """.rstrip(),
        "}",
        "number=",
        'for config in "$pve"/nodes/*/qemu-server/*.conf; do',
        '  [ -e "$config" ] || continue',
        "  id=${config##*/} && id=${id%.conf}",
        rf"""  failover=$(sed -n "s/^{mark}\\.\\([0-9a-f]*\\)@$id\$/\\1/p" "$config")""",
        '  [ -n "$failover" ] || continue',
        f'  [ "$failover" = {_failover_id(point)} ] || {{',
        "    node=${config%/qemu-server/*}",
        '    is_online "${node##*/}" "$id" || continue',
        '    echo "Another failover script has already created this VM as VM $id ($config)." \\',
        '      "Run that script again, or remove the VM with qm destroy $id if you do not need it." >&2',
        "    exit 1",
        "  }",
        '  [ -e "$pve/qemu-server/$id.conf" ] || {',
        '    echo "This script has already created VM $id on another node ($config). Run it there." >&2',
        "    exit 1",
        "  }",
        "  number=$id",
        "done",
        *_define_refuse_if_running(point),
        "refuse_if_running",
    ]


def _define_refuse_if_running(point: RemotePoint) -> list[str]:
    """Define the function that exits if a VM other than `number` runs with this VM's identity."""
    uuid = read_vm_uuid(point.record)
    if uuid is None:
        return ["refuse_if_running() { :; }"]
    return [
        "refuse_if_running() {",
        f"  instances=$(perl -MDigest::SHA=sha1 -e '{_FIND_INSTANCES}  ' \\",
        f'    -- {shlex.quote(uuid[:36])} "$pve"/nodes/*/qemu-server/*.conf)',
        "  for instance in $instances; do",
        "    node=${instance%/*} && id=${instance#*/}",
        '    [ "$id" != "$number" ] && is_online "$node" "$id" || continue',
        *(f"    {each}" for each in comment("Ask the node itself, because /cluster/resources can be stale.")),
        f"    state=$(timeout -k 5 {_STATUS_TIMEOUT_SECONDS} \\",
        '      pvesh get "/nodes/$node/qemu/$id/status/current" --output-format json < /dev/null 9<&-) || {',
        '      is_online "$node" "$id" || continue',
        '      echo "Node $node is online, but did not report whether this VM runs there as VM $id." \\',
        '        "Repair that node or power it off, then run this script again." >&2',
        "      exit 1",
        "    }",
        """    echo "$state" | grep -q '"status" *: *"stopped"' || {""",
        '      echo "This VM is already running as VM $id on node $node." \\',
        '        "To fail over anyway, run qm stop $id on that node, then run this script again." >&2',
        "      exit 1",
        "    }",
        "  done",
        "}",
    ]


def create_vm(
    point: RemotePoint,
    *,
    download: Iterable[str],
    options: Mapping[str, str],
    volumes: Mapping[str, str],
    notes: str,
) -> Iterator[str]:
    """Create the VM, or complete the one that `find_vm` found.

    Args:
        download: Commands that check the host and download the files that `volumes` import.
        options: Unquoted values for `qm`, by option name.
        volumes: Quoted values for `qm`, by slot.
    """
    first = {name: value for name, value in options.items() if name not in (*_SET_LAST, "onboot")}
    last = [shlex.join([f"--{name}", options[name]]) for name in _SET_LAST if name in options]
    _, *arguments = format_command([["qm"], *([f"--{name}", value] for name, value in first.items())])
    mark = f'{_MARK}{_vm_key(point)}.{_failover_id(point)}@"$number"'
    yield "incomplete=yes"
    yield (
        f"""[ -z "$number" ] || incomplete=$(sed -n '/^{_stored(_INCOMPLETE)}$/p' """
        '"$pve/qemu-server/$number.conf")'
    )
    # Not indented, because quoted values may span several lines.
    yield 'if [ -n "$incomplete" ]; then'
    yield from download
    yield 'if [ -z "$number" ]; then'
    yield "number=$(pvesh get /cluster/nextid)"
    yield f"qm create \"$number\" --description '{_INCOMPLETE}\n'{mark}" + (" \\" if arguments else "")
    yield from arguments
    yield "fi"
    yield 'settings=$(qm config "$number")'
    yield 'has() { case "\n$settings" in *"\n$1: "*) ;; *) return 1 ;; esac; }'
    yield from (f'has {slot} || qm set "$number" --{slot} {value}' for slot, value in volumes.items())
    yield f"qm set \"$number\" {' '.join(last)} --description {_description(point, notes)}'\n'{mark}"
    yield "fi"
    yield EXIT_AFTER_CHECKS


def _description(point: RemotePoint, notes: str) -> str:
    """Return the quoted lines by which `dwcp protect` recognizes the VM and its failovers."""
    lines = [notes[:_MAX_NOTES]] if notes else []
    lines += [format_failover_tag(point.failover_ids)] if point.failover_ids else []
    if uuid := read_vm_uuid(point.record):
        return shlex.quote("\n".join([*lines, proxmox_config.identity_tag(uuid[:36])])) + '"$number"'
    return shlex.quote("\n".join(lines))


def start_vm(point: RemotePoint, *, autostart: bool) -> Iterator[str]:
    yield EXIT_BEFORE_START
    yield from comment("The HA manager may have restarted the original VM during the download.")
    yield "refuse_if_running"
    if point.stays_off:
        yield 'echo "The VM was shut off at this recovery point. To start it, run: qm start $number"'
        return
    yield 'status=$(qm status "$number")'
    yield from comment("The VM must not inherit the lock.")
    yield """[ "$status" != 'status: stopped' ] || qm start "$number" 9<&-"""
    yield 'echo "The VM is running with the ID $number."'
    if autostart:
        yield 'qm set "$number" --onboot 1'
