"""Build the container images of the add-ons from Go binaries and from Debian and conda-forge packages.

`python -m tests.platform.images` downloads the packages. The suite itself has no network access, and packs
the images from that download when it needs them.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import zstandard

from charts_py.contract import third_party
from charts_py.contract.program.user_error import UserError
from images import archive, file_tree
from images.architecture import native
from images.debian_mirror import sources_from_targets
from tests.harness.kubectl import CommandError, run
from tests.harness.toolchain import BINARIES, CHECKOUT, MissingToolError

CERT_MANAGER_CONTROLLER: Final = "docker.io/novacron/test-cert-manager-controller:1"
CERT_MANAGER_WEBHOOK: Final = "docker.io/novacron/test-cert-manager-webhook:1"
CLOUDNATIVE_PG: Final = "docker.io/novacron/test-cloudnative-pg:1"
BARMAN_CLOUD: Final = "docker.io/novacron/test-barman-cloud:1"
POSTGRESQL: Final = "docker.io/novacron/test-postgresql:18"
"""The default image is pinned by digest, so `fleet.yaml` names this one."""
OLD_POSTGRESQL: Final = "docker.io/novacron/test-old-postgresql:17"

_SCRIPT: Final = Path(__file__).with_name("rootfs.sh")
_LAYERS: Final = CHECKOUT / ".novacron" / "platform"
_DOWNLOADED: Final = ("debian", "postgresql", "old-postgresql", "barman", "alertmanager")
_POSTGRES_USER, _PGBOUNCER_USER, _NONROOT_USER = 26, 998, 65532
_ENVIRONMENT: Final = {
    "PATH": "/opt/pg/bin:/usr/local/bin:/usr/bin:/usr/sbin",
    # Otherwise the AWS SDK and Istio would query the metadata services of clouds.
    "AWS_EC2_METADATA_DISABLED": "true",
    "CLOUD_PLATFORM": "none",
}


def layer(packed: bytes) -> file_tree.Layer:
    """Return a layer for a tar archive. Speed matters more than size, because it stays on this computer."""
    compressed = zstandard.ZstdCompressor(level=1).compress(packed)
    return file_tree.Layer(diff_id=file_tree.digest(packed), compressed=compressed, description="test")


def program_layer(tool: str, path: str, **other_files: file_tree.Entry) -> file_tree.Layer:
    """Return a layer that has a tool of `tools/build.py` at `path`."""
    program = file_tree.file((BINARIES / tool).read_bytes(), mode=0o755)
    return layer(file_tree.pack({path: program, **other_files}))


def downloaded_layer(name: str) -> file_tree.Layer:
    """Return a file system that `rootfs.sh` unpacked. `debian` has a shell, coreutils and Python."""
    return layer((_LAYERS / f"{name}.tar").read_bytes())


def write_image(
    directory: Path, name: str, layers: Sequence[file_tree.Layer], *entrypoint: str, user: int = _NONROOT_USER
) -> Path:
    """Write an image archive into `directory`, and return its path."""
    architecture = native()
    assert architecture
    config = archive.ImageConfig(
        architecture=architecture.name,
        created="2026-01-01T00:00:00Z",
        entrypoint=entrypoint,
        environment=_ENVIRONMENT,
        labels={},
        user=user,
    )
    target = directory / f"{name.rpartition('/')[2].partition(':')[0]}.tar"
    target.write_bytes(archive.pack(archive.assemble(config, layers), name))
    return target


def write_cert_manager(directory: Path) -> list[Path]:
    layers = [program_layer("cert-manager", "cert-manager")]
    return [
        write_image(directory, CERT_MANAGER_CONTROLLER, layers, "/cert-manager", "controller"),
        write_image(directory, CERT_MANAGER_WEBHOOK, layers, "/cert-manager", "webhook"),
    ]


def write_add_on_images(directory: Path) -> list[Path]:
    """Write the images of cert-manager, CloudNativePG and PostgreSQL, and return their paths."""
    architecture = native()
    assert architecture
    debian = downloaded_layer("debian")
    # The operator looks for the instance manager of each architecture in /operator.
    manager = f"operator/manager_{architecture.name}"
    operator = program_layer("cloudnative-pg", manager, manager=file_tree.link(manager))
    plugin = [debian, downloaded_layer("barman"), program_layer("barman-cloud", "manager")]
    pgbouncer = layer(file_tree.pack({"usr/bin/pgbouncer": file_tree.link("../sbin/pgbouncer")}))
    return [
        *write_cert_manager(directory),
        write_image(directory, CLOUDNATIVE_PG, [operator], "/manager"),
        write_image(directory, BARMAN_CLOUD, plugin, "/manager", user=_POSTGRES_USER),
        write_image(directory, third_party.PGBOUNCER, [debian, pgbouncer], user=_PGBOUNCER_USER),
        write_image(directory, POSTGRESQL, [debian, downloaded_layer("postgresql")], user=_POSTGRES_USER),
    ]


def write_old_postgresql_image(directory: Path) -> Path:
    layers = [downloaded_layer("debian"), downloaded_layer("old-postgresql")]
    return write_image(directory, OLD_POSTGRESQL, layers, user=_POSTGRES_USER)


def is_downloaded() -> bool:
    """Return whether the current `rootfs.sh` has run to its end."""
    stamp = _LAYERS / _SCRIPT.name
    return stamp.is_file() and stamp.read_text() == _SCRIPT.read_text()


def download() -> None:
    if not shutil.which("micromamba"):
        raise MissingToolError("micromamba is not on PATH; it installs PostgreSQL from conda-forge")
    print("downloading PostgreSQL, PgBouncer, Barman and Alertmanager (first run only)", flush=True)
    _LAYERS.mkdir(parents=True, exist_ok=True)
    target_format = "$(REPO_URI) $(RELEASE) $(ORIGIN)"
    targets = run(["apt-get", "indextargets", "--format", target_format, "Created-By: Packages"])
    with tempfile.TemporaryDirectory(dir=_LAYERS) as directory:
        sources = Path(directory, "debian.sources")
        sources.write_text(sources_from_targets(targets))
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        run(["bash", _SCRIPT, directory, sources], environment={"PATH": path}, seconds=1800)
        for name in _DOWNLOADED:
            owner = ("--owner=0", "--group=0")
            run(["tar", "-cf", _LAYERS / f"{name}.tar", *owner, "-C", Path(directory, name), "."])
    shutil.copy(_SCRIPT, _LAYERS)


if __name__ == "__main__":
    try:
        if not is_downloaded():
            download()
    except (MissingToolError, UserError, CommandError, subprocess.TimeoutExpired) as error:
        sys.exit(f"error: {error}")
