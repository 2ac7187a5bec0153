"""Check that a sync leaves free space to a writing guest whose disks share a volume with the scratch data."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.protect.scratch_space import FLOOR_BYTES, MIN_FREE_BYTES
from tests.harness.report import StepSkippedError
from tests.harness.wait import wait_until
from tests.vm.guest import make_disk
from tests.vm.libvirt import STATE_DIR, Libvirt
from tests.vm.site import Site, scenario

_REASON: Final = "too little free space"
_MIB: Final = 1 << 20


@contextmanager
def _small_volume(site: Site, directory: Path, *prefix: str) -> Iterator[None]:
    if os.geteuid() != 0:
        raise StepSkippedError("needs root, for a small file system")
    image = site.supervisor.directory / f"{site.name}.ext4"
    subprocess.run(["mkfs.ext4", "-q", image, "4G"], check=True, capture_output=True)
    subprocess.run([*prefix, "mount", "--mkdir", "-o", "loop", image, directory], check=True)
    try:
        yield
    finally:
        subprocess.run([*prefix, "umount", "--lazy", directory], check=True)


def _free(volume: Path) -> int:
    return shutil.disk_usage(volume).free


def _leave_free(volume: Path, size: int) -> None:
    """Resize another program's file, so that `size` bytes are free."""
    filler = volume / "filler"
    filler.unlink(missing_ok=True)
    subprocess.run(["fallocate", "--length", str(_free(volume) - size), filler], check=True)


def _seen_from_outside(libvirt: Libvirt, path: Path) -> Path:
    target = next(word for word in libvirt.prefix if word.startswith("--target=")).partition("=")[2]
    return Path(f"/proc/{target}/root{path}")


@scenario("scratch space: a libvirt guest with two disks keeps running on a nearly full volume")
def libvirt_guest_keeps_running(site: Site) -> None:
    site.start_receiver()
    libvirt = site.libvirt()
    with _small_volume(site, STATE_DIR / "qemu", *libvirt.prefix):
        volume = _seen_from_outside(libvirt, STATE_DIR / "qemu")
        (volume / "channel/target").mkdir(parents=True)
        images = site.create_images(2, mebibytes=1024, random=20)
        for image in images:
            shutil.copy(image, volume)
        disks = [STATE_DIR / "qemu" / image.name for image in images]
        console = libvirt.start(site.guest, site.name, disks, kernel_args="busy=900")
        console.wait_for_count()

        # The second size suffices for the reserve of only one disk.
        for free in (1600 * _MIB, MIN_FREE_BYTES + 700 * _MIB):
            _leave_free(volume, free)
            assert _REASON in site.protect(libvirt, code=3)["stderr"]
            assert _free(volume) > free - 200 * _MIB

        _leave_free(volume, MIN_FREE_BYTES + 1300 * _MIB)
        sender = site.start_sender(libvirt, "--once", "--rate", "8M")
        site.wait_for_partial_sync()
        # The guest's writes use up the rest.
        (volume / "filler").rename(volume / "first-filler")
        _leave_free(volume, MIN_FREE_BYTES + 2 * _MIB)
        samples = []

        def has_given_up() -> bool:
            samples.append(_free(volume))
            return sender.handle.poll() is not None

        wait_until("the sync gives up", has_given_up, seconds=60)
        assert _REASON in sender.log.read_text(), sender.log.read_text()
        assert min(samples) > FLOOR_BYTES
        assert _free(volume) > MIN_FREE_BYTES + 900 * _MIB, "the scratch space was not freed"
        assert not libvirt.virsh("backup-dumpxml", site.name, check=False), "the backup is still running"
        assert libvirt.virsh("domstate", site.name).strip() == "running"

        (volume / "filler").unlink()
        site.protect(libvirt)
        assert len(libvirt.virsh("checkpoint-list", site.name, "--name").split()) <= 2 * len(disks)
        console.wait_for_count()


@scenario("scratch space: a suspended sync of a QEMU guest is resumed, and gives up")
def suspended_sync_gives_up(site: Site) -> None:
    site.start_receiver()
    volume = site.supervisor.directory / f"{site.name}-state"
    with _small_volume(site, volume):
        make_disk(volume / "disk.qcow2", mebibytes=128, random=20)
        vm = site.start([volume / "disk.qcow2"], kernel_args="busy=40")
        sender = site.start_sender(vm, "--once", "--rate", "8M")
        site.wait_for_partial_sync()
        sender.handle.send_signal(signal.SIGSTOP)
        _leave_free(volume, MIN_FREE_BYTES - _MIB)
        wait_until("the sync gives up", lambda: sender.handle.poll() is not None, seconds=60)
        assert _REASON in sender.log.read_text(), sender.log.read_text()
        vm.wait_for_count()

        (volume / "filler").unlink()
        site.protect(vm)
