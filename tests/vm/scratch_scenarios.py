"""Check that a sync leaves free space to a writing guest whose disks share a volume with the scratch data."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.protect.scratch_space import FLOOR_BYTES, MIN_FREE_BYTES, RESERVE_BYTES
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint, find_newest_point
from tests.harness.report import StepSkippedError
from tests.harness.wait import wait_until
from tests.vm.guest import make_disk
from tests.vm.libvirt import STATE_DIR, Libvirt
from tests.vm.qemu_vm import Console
from tests.vm.site import CHECKOUT_ENV, DWCP_COMMAND, Site, scenario

_REASON: Final = "too little free space"
_MIB: Final = 1 << 20


@contextmanager
def _small_volume(site: Site, directory: Path, *prefix: str, size: str = "4G") -> Iterator[None]:
    if os.geteuid() != 0:
        raise StepSkippedError("needs root, for a small file system")
    image = site.supervisor.directory / f"{site.name}.ext4"
    subprocess.run(["mkfs.ext4", "-q", image, size], check=True, capture_output=True)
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


@contextmanager
def _free_space_samples(volume: Path) -> Iterator[list[int]]:
    samples, done = [_free(volume)], threading.Event()

    def sample() -> None:
        while not done.wait(0.005):
            samples.append(_free(volume))

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield samples
    finally:
        done.set()
        thread.join()


def _overwrite(libvirt: Libvirt, name: str, offset_mib: int) -> None:
    """Write 32 MiB through the guest's disk device, which is much faster than an emulated guest."""
    command = f'qemu-io -d virtio-disk0/virtio-backend "write -q -P 2 {offset_mib}M 32M"'
    output = libvirt.virsh("qemu-monitor-command", name, "--hmp", command)
    assert not output.strip(), output


def _start_guest(site: Site, libvirt: Libvirt, name: str, volume: Path) -> Console:
    """Start a guest whose disk has 256 MiB of data after its file system of 64 MiB."""
    image, random = (site.supervisor.directory / f"{name}.{suffix}" for suffix in ("qcow2", "data"))
    make_disk(image, mebibytes=64)
    # The random part makes the initial sync slow, until it is overwritten.
    random.write_bytes(os.urandom(16 * _MIB))
    subprocess.run(["qemu-img", "resize", "-q", image, "1G"], check=True)
    writes = ("-c", "write -q -P 1 64M 256M", "-c", f"write -q -s {random.name} 64M 16M")
    subprocess.run(["qemu-io", *writes, image], cwd=random.parent, check=True)
    shutil.move(image, volume)
    return libvirt.start(site.guest, name, [STATE_DIR / "qemu" / image.name], kernel_args="pages=1")


@scenario("scratch space: three libvirt guests keep running and are replicated on a nearly full volume")
def several_guests_keep_running(site: Site) -> None:
    site.start_receiver()
    libvirt, names = site.libvirt(), [f"{site.name}-{letter}" for letter in "abc"]
    with _small_volume(site, STATE_DIR / "qemu", *libvirt.prefix, size="6G"):
        volume = _seen_from_outside(libvirt, STATE_DIR / "qemu")
        (volume / "channel/target").mkdir(parents=True)
        consoles = [_start_guest(site, libvirt, name, volume) for name in names]
        for console in consoles:
            console.wait_for_count()

        def scratch_files() -> list[Path]:
            return list(volume.glob("domain-*/dwcp-vda"))

        def newest_points() -> list[StoredPoint | None]:
            return [find_newest_point(site.received_dir, name) for name in names]

        # The reserves of two syncs fit, but the blocks that their guests then overwrite do not.
        _leave_free(volume, MIN_FREE_BYTES + 2 * RESERVE_BYTES + 100 * _MIB)
        command = [*libvirt.prefix, *DWCP_COMMAND, "protect", "--all", f"127.0.0.1:{site.port}", "--insecure"]
        command += ["--state", str(libvirt.directory / "state"), "--every", "1s", "--rate", "8M"]
        with _free_space_samples(volume) as samples:
            sender = site.supervisor.start(f"{site.name}-protect", command, environment=CHECKOUT_ENV)
            wait_until(
                "two syncs have their reserves",
                lambda: len(scratch_files()) == 2 and _free(volume) < MIN_FREE_BYTES + RESERVE_BYTES,
                seconds=60,
                details=sender.log.read_text,
            )
            assert _REASON not in sender.log.read_text(), sender.log.read_text()
            for offset_mib in range(64, 320, 32):
                for name in names:
                    _overwrite(libvirt, name, offset_mib)
            wait_until("a sync gives up", lambda: _REASON in sender.log.read_text(), seconds=60)
            # The guests write into the reserves, and a reserve grows only while there is space for it.
            assert min(samples) > MIN_FREE_BYTES - 64 * _MIB

            # From here on, the space suffices for one sync at a time.
            subprocess.run(
                ["fallocate", "--length", str(RESERVE_BYTES), volume / "second-filler"], check=True
            )
            before = newest_points()
            wait_until(
                "every VM has a new recovery point",
                lambda: all(now != old for now, old in zip(newest_points(), before, strict=True)),
                seconds=240,
                details=sender.log.read_text,
            )
        assert min(samples) > FLOOR_BYTES

        # From here on, no sync fits.
        subprocess.run(["fallocate", "--length", str(RESERVE_BYTES), volume / "third-filler"], check=True)
        wait_until("all syncs have freed their space", lambda: not scratch_files(), seconds=60)
        for name, console in zip(names, consoles, strict=True):
            assert libvirt.virsh("domstate", name).strip() == "running"
            assert libvirt.virsh("domblkerror", name).strip() == "No errors found"
            console.wait_for_count(beyond=console.count)
        assert sender.handle.poll() is None, sender.log.read_text()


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
