"""Download what the suite does not build: `python -m tests.production.downloads`.

The suite itself runs in a network without a route to the outside.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

from tests.harness.toolchain import CHECKOUT, MissingToolError, tool_source
from tests.istio import envoy
from tests.platform import images
from tests.production.failover import QEMU
from tests.repository import SERVICE_EXAMPLE

VAULT_VERSION: Final = "2.0.1"
_VAULT_PREFIX: Final = CHECKOUT / ".novacron" / f"vault-{VAULT_VERSION}"
VAULT: Final = _VAULT_PREFIX / "bin" / "vault"
SERVICE_PACKAGES: Final = CHECKOUT / ".novacron" / "team-service"
"""The example service's dependencies, for the Python of the base image."""


def check() -> None:
    if missing := [program for program in ("curl", "qemu-img", QEMU) if not shutil.which(program)]:
        raise MissingToolError(
            f"{', '.join(missing)} not found; on Debian and Ubuntu, run "
            "`apt-get install curl qemu-system-x86 qemu-utils`"
        )
    if not (
        VAULT.exists() and SERVICE_PACKAGES.exists() and envoy.is_downloaded() and images.is_downloaded()
    ):
        raise MissingToolError(
            "Envoy, Vault or an image's files are not downloaded; run `make e2e-production`"
        )


def download() -> None:
    envoy.download()
    install = (Path(sys.executable).with_name("uv"), "pip", "install", "--quiet", "--link-mode=copy")
    target = ("--python-version=3.13", "--target", SERVICE_PACKAGES)
    subprocess.run([*install, *target, "-r", SERVICE_EXAMPLE / "image/requirements.txt"], check=True)
    # The modules have the charts and manifests.
    for tool in ("metrics-server", "external-secrets", "rollouts-controller"):
        tool_source(tool)
    if VAULT.exists():
        return
    if not shutil.which("micromamba"):
        raise MissingToolError("micromamba is not on PATH; it installs Vault from conda-forge")
    print("downloading Vault (first run only)", flush=True)
    package = ("-c", "conda-forge", "--override-channels", f"vault={VAULT_VERSION}")
    subprocess.run(["micromamba", "create", "-q", "-y", "-p", _VAULT_PREFIX, *package], check=True)


if __name__ == "__main__":
    try:
        download()
    except (MissingToolError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")
