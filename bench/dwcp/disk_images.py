"""Build two versions of a VM disk image: a Debian system, and the same system with four more packages."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Final, NamedTuple

from bench.measure import MeasureError, build_argv, run_command

IMAGE_MIB: Final = 1536

_DEBIAN_TREES_SCRIPT: Final = """\
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
debootstrap --variant=minbase --include=ca-certificates,curl,git,ifupdown,linux-image-amd64,\
openssh-server,python3,systemd-sysv,vim bookworm tree-1
chroot tree-1 apt-get clean
cp -a tree-1 tree-2
# Prevent the packages from starting services in the chroot.
printf '#!/bin/sh\\nexit 101\\n' > tree-2/usr/sbin/policy-rc.d
chmod 755 tree-2/usr/sbin/policy-rc.d
chroot tree-2 apt-get install -q -y --no-install-recommends nginx-light nodejs postgresql-15 redis-server
chroot tree-2 apt-get clean
rm tree-2/usr/sbin/policy-rc.d"""

_SMALL_TREES_SCRIPT: Final = """\
mkdir tree-1
cp -a /usr/lib/python3 tree-1/python
cp -a tree-1 tree-2
cp -a /usr/share/doc tree-2/doc"""

_IMAGES_SCRIPT: Final = """
mke2fs -q -F -t ext4 -L root -d tree-1 v1.img {size}M
# Wait a second, because the file systems of two real builds never have the same timestamps.
sleep 1
mke2fs -q -F -t ext4 -L root -d tree-2 v2-rebuilt.img {size}M
cp v1.img v2-lived.img
# Unchanged files keep their blocks.
mkdir disk
unshare --mount sh -ec 'mount -o loop v2-lived.img disk; rsync -a --delete tree-2/ disk/; umount disk'
rm -r disk"""


class Images(NamedTuple):
    """The first version of the image, and two forms of the second version.

    `updated` is the first image with the new packages written into it, so all other data stays in place.
    `rebuilt` is a new file system with the same files at different offsets.
    """

    first: Path
    updated: Path
    rebuilt: Path


def build(cache_dir: Path, *, quick: bool = False) -> Images:
    """Return the images in `cache_dir`, and build them first if necessary.

    Building takes several minutes, and needs root and access to Debian's packages. With `quick`, the images
    are made from this computer's own files, as a smoke test of the benchmark.

    Raises:
        MeasureError: The images could not be built.
    """
    directory = cache_dir / ("image-quick" if quick else "image")
    if not (directory / "finished").is_file():
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        script = "cd {folder}\n" + (_SMALL_TREES_SCRIPT if quick else _DEBIAN_TREES_SCRIPT) + _IMAGES_SCRIPT
        try:
            run_command(*build_argv(script, folder=directory, size=512 if quick else IMAGE_MIB))
        except OSError as error:
            raise MeasureError(f"no images: {str(error).splitlines()[-1]}") from error
        finally:
            for name in ("tree-1", "tree-2"):
                shutil.rmtree(directory / name, ignore_errors=True)
        (directory / "finished").touch()
    return Images(*(directory / f"{name}.img" for name in ("v1", "v2-lived", "v2-rebuilt")))


def is_built(cache_dir: Path) -> bool:
    return (cache_dir / "image" / "finished").is_file()
