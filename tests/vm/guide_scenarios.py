"""Run the commands of the restore and failback guides, with only names, addresses and paths replaced."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.recovery_points import store_layout
from tests import worker
from tests.docs.doc_examples import activated_environment, every_example, examples
from tests.fakes.bit_rot import flip_bit
from tests.harness.report import StepSkippedError
from tests.vm.libvirt import Libvirt
from tests.vm.site import Region, Site, count_at_boot, scenario

FAILBACK: Final = "vm-failback.md"
FILES: Final = "vm-restore-files.md"
SECOND: Final = "vm-second-replica.md"
EXAMPLE_POINT: Final = "20261222T062537.123Z"


def _block(guide: str, marker: str) -> str:
    (text,) = examples(f"docs/guides/{guide}", marker)
    return text


def _run(
    site: Site, text: str, replacements: Mapping[str, str], host: Libvirt | None = None, code: int = 0
) -> str:
    """Run a guide's commands in the scenario's working directory, and return their output."""
    replacements = {
        "web-1": site.name,
        # The test VM has no login prompt.
        "dwcp failover ": "dwcp failover --expect 'vm: up' ",
        "dwcp drill ": "dwcp drill --expect 'vm: up' ",
        **replacements,
    }
    alternatives = "|".join(map(re.escape, sorted(replacements, key=len, reverse=True)))
    pattern = rf"(?:{alternatives})(?!\d)"  # The name of a site, such as web-19, can start with web-1.
    script = f"cd {_directory(site)}\n{re.sub(pattern, lambda match: replacements[match[0]], text)}"
    log = _directory(site) / "output"
    with log.open("w") as output:
        result = subprocess.run(
            [*(host.prefix if host else ()), "bash", "-e", "-o", "pipefail", "-c", script],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            env=activated_environment(),
            timeout=900,
        )
    assert result.returncode == code, f"{script}\nexited with {result.returncode}:\n{log.read_text()}"
    return log.read_text()


def _directory(site: Site) -> Path:
    path = site.supervisor.directory / f"{site.name}-shell"
    path.mkdir(exist_ok=True)
    return path


def _receiver(site: Site, host: Libvirt) -> str:
    return f"127.0.0.1:{site.port} --insecure --state {host.directory}/state"


def _api(region: Region) -> dict[str, str]:
    return {"--api http://localhost:8080 --token-file token": " ".join(region.options)}


def _require_guestfish() -> None:
    if not shutil.which("guestfish"):
        raise StepSkippedError("needs apt-get install guestfish libguestfs-xfs linux-image-amd64")


def _restore_counter(site: Site, source: str, replacements: Mapping[str, str]) -> int:
    """Restore the guest's counter file, and return its last number."""
    names = {"/dev/vg0/root": "/dev/sda", "etc/hostname": "count"}
    _run(site, source + _block(FILES, "copy-out"), {**names, **replacements})
    return int((_directory(site) / "count").read_text().splitlines()[-1].split()[0])


@scenario("guides: two replicas, a single-file restore, a failover past a damaged point, and a failback")
def failback(site: Site) -> None:
    _require_guestfish()
    recovery, (home, home_region) = site.start_region(), site.start_second_region()
    old, console = site.start_domain(site.create_images())
    old.virsh("autostart", site.name)
    written = console.count
    receivers = {
        "dwcp.eu-west-1.example --tls /etc/novacron-tls": _receiver(site, old),
        "dwcp.ap-south-1.example --tls /etc/novacron-tls-ap": _receiver(home, old),
    }
    for _ in range(2):
        console.wait_for_count(beyond=console.count)
        _run(site, _block(SECOND, "dwcp protect"), receivers, old)
    assert len(home_region.points(site.name)) == 2
    good, damaged = recovery.points(site.name)
    old.virsh("destroy", site.name)

    (_directory(site) / "me").write_text(f"Authorization: Bearer {recovery.token}\n")
    api = {"http://localhost:8080": recovery.url, EXAMPLE_POINT: good}
    assert good in _run(site, _block(FILES, "Accept: text/plain"), api)
    assert _restore_counter(site, _block(FILES, "sha256sum -c"), api) >= written

    _damage_own_block(store_layout.vm_directory(site.received_dir, site.name), damaged, other=good)
    new = site.libvirt("-recovery")
    site.install_kernel(new)
    output = _run(site, f"dwcp failover {' '.join(recovery.options)} --source-is-off", {}, new, code=8)
    assert f"skipped damaged recovery point {damaged}" in output, output
    assert recovery.vm(site.name)["takeover"]["point"] == good
    assert site.name in new.virsh("list", "--autostart", "--name")
    at_recovery_site = new.console(site.name)
    at_recovery_site.wait_for_count()

    to_home = {"dwcp.us-east-1.example": _receiver(home, new), **_api(home_region)}
    _run(site, _block(FAILBACK, "virsh autostart --disable"), {}, old)
    _run(site, _block(FAILBACK, "dwcp protect web-1 dwcp.us-east-1").strip() + " --once", to_home, new)
    _run(site, _block(FAILBACK, "virsh dumpxml"), {}, old)
    site.install_kernel(old)
    _run(site, _block(FAILBACK, "--only web-1 --dry-run"), to_home, old)
    _run(site, _block(FAILBACK, "dwcp.us-east-1.example --api"), to_home, new)
    _run(site, _block(FAILBACK, "--only web-1 --source-is-off"), to_home, old)
    assert count_at_boot(old.console(site.name)) >= at_recovery_site.count

    to_recovery = {"dwcp.eu-west-1.example": _receiver(site, old)}
    _run(site, _block(FAILBACK, "dwcp protect web-1 dwcp.eu-west-1"), to_recovery, old)
    vm = recovery.vm(site.name)
    assert (vm["takeover"], vm["newest"]["point"] > damaged) == (None, True), vm
    _run(site, _block(FAILBACK, "virsh domblklist"), {}, new)
    assert site.name not in new.virsh("list", "--all", "--name")


def _damage_own_block(vm: Path, point: str, *, other: str) -> None:
    ours, theirs = ((vm / each / "vda.raw").read_bytes() for each in (point, other))
    offset = next(at for at in range(len(ours)) if ours[at] != theirs[at])
    flip_bit(vm / point / "vda.raw", offset)


_LVM_DISK: Final = """\
set-autosync false
disk-create lvm.qcow2 qcow2 512M
add lvm.qcow2 format:qcow2
run
part-init /dev/sda gpt
part-add /dev/sda primary 2048 67583
part-add /dev/sda primary 67584 -2048
mkfs ext4 /dev/sda1
pvcreate /dev/sda2
vgcreate vg0 /dev/sda2
lvcreate root vg0 400
mkfs xfs /dev/vg0/root
mount /dev/vg0/root /
mkdir /etc
write /etc/hostname restored-from-xfs
sync
"""
"""A guestfish script. It leaves the XFS file system mounted, so its journal must be replayed."""


@scenario("guides: a file is restored from XFS on LVM")
def file_from_lvm(site: Site) -> None:
    _require_guestfish()
    region, directory = site.start_region(), _directory(site)
    subprocess.run(["guestfish"], input=_LVM_DISK, text=True, cwd=directory, check=True, timeout=900)
    host = site.libvirt()
    host.start(site.guest, site.name, [directory / "lvm.qcow2"], paused=True)
    point = site.protect(host)["point"]

    (directory / "me").write_text(f"Authorization: Bearer {region.token}\n")
    _run(site, _block(FILES, "sha256sum -c"), {"http://localhost:8080": region.url, EXAMPLE_POINT: point})
    downloaded = (directory / "disk.qcow2").read_bytes()
    (listing,) = (each for each in every_example(f"docs/guides/{FILES}") if "list-filesystems" in each.text)
    assert (output := _run(site, listing.text, {})) == listing.shown, output
    _run(site, _block(FILES, "copy-out"), {})
    assert (directory / "hostname").read_text() == "restored-from-xfs"
    assert (directory / "disk.qcow2").read_bytes() == downloaded


@scenario("guides: a receiver's directory restored by tar passes a drill, yields a file, and fails over")
def restored_directory(site: Site) -> None:
    _require_guestfish()
    receiver = site.start_receiver()
    old, console = site.start_domain(site.create_images())
    written = console.count
    point = site.protect(old)["point"]
    old.destroy()
    receiver.kill()
    restored = _directory(site) / "restored"
    paths = {"/srv/copies": str(site.received_dir), "/srv/restored": str(restored)}
    _run(site, _block(SECOND, "tar --sparse") + _block(SECOND, "tar -xf"), paths)

    paths = {"/srv/copies": str(restored), EXAMPLE_POINT: point}
    assert _restore_counter(site, _block(FILES, "qemu-img convert"), paths) >= written

    new = site.libvirt("-recovery")
    site.install_kernel(new)
    ports = {f":{port}": f":{worker.port()}" for port in (8888, 9101, 8080, 8081)}
    for _ in range(2):
        output = _run(site, _block("vm-failover.md", "dwcp-runtime network"), paths | ports, new)
        assert "1 of 1 VMs running" in output and "curl:" not in output, output
    assert count_at_boot(new.console(site.name)) >= written


@scenario("guides: a VM that was shut down is defined by a failover, and started by --boot-stopped")
def stopped_vm(site: Site) -> None:
    region = site.start_region()
    old, console = site.start_domain(site.create_images())
    site.protect(old)
    old.virsh("destroy", site.name)
    written = console.count
    site.protect(old)
    old.destroy()

    new = site.libvirt("-recovery")
    site.install_kernel(new)
    command = f"dwcp failover {' '.join(region.options)} --source-is-off"
    assert "0 of 1 VMs booted" in _run(site, f"{command} --drill --scratch .", {})
    assert "1 left off" in _run(site, command, {}, new)
    assert "shut off" in new.virsh("domstate", site.name)
    _run(site, f"{command} --boot-stopped", {}, new)
    assert count_at_boot(new.console(site.name)) >= written
