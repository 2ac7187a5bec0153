"""Build and push the container images with Docker or Podman, from NovaCron's Dockerfile."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.settings.images import IMAGES, Images
from charts_py.contract.version import VERSION, commit_record
from charts_py.synth.streams import print_diagnostic

ENGINES: Final = ("podman", "docker")
"""In order of preference. Podman is first, because `docker` can be a wrapper around it."""

_INFO_TIMEOUT_SECONDS: Final = 60
_START_ADVICE: Final = {"podman": "on a Mac, run `podman machine start`", "docker": "start Docker"}
_STDERR: Final = 2

# Docker ends its output with `TAG: digest: DIGEST size: BYTES`. Podman's file contains only the digest.
_PUSHED_DIGEST: Final = re.compile(r"(?:\A|: digest: )(sha256:[0-9a-f]{64})")


class PushError(UserError):
    def __init__(self, program: str, name: str) -> None:
        super().__init__(
            f"could not push {name}, so no fleet file was changed. The layers are cached, so another "
            "attempt is faster. Check the registry's address and your login. To log in, run: "
            f"{program} login {name.partition('/')[0]}"
        )


@dataclass(frozen=True)
class Engine:
    program: str

    def build(self, checkout: Path, architecture: str, base: str | None) -> None:
        """Build all images into the engine's storage."""
        revision = (commit_record() or "").partition(" ")[0]
        options = [f"--platform=linux/{architecture}", f"--build-arg=REVISION={revision}"]
        # The stage that cross-compiles etcd has its own platform, so do not let the engine derive this.
        options.append(f"--build-arg=TARGETARCH={architecture}")
        if base:
            options.append(f"--build-arg=BASE={base}")

        for image in IMAGES:
            print_diagnostic(f"images: building {image} with {self.program}")
            target = (f"--target={image}", f"--tag={_local_name(image)}")
            if not self._succeeds("build", *options, *target, str(checkout)):
                raise UserError(
                    f"{self.program} could not build {image} for {architecture}, so nothing was pushed. Look "
                    "up its last error in docs/guides/images.md#troubleshoot-docker-and-podman"
                )

    def save(self, image: str, archive: Path) -> None:
        with tempfile.TemporaryDirectory(dir=archive.parent) as directory:
            partial = Path(directory, archive.name)
            if not self._succeeds("save", f"--output={partial}", _local_name(image)):
                raise UserError(f"{self.program} could not write {archive}; check the free disk space")
            partial.replace(archive)

    def push(self, image: str, name: str) -> str:
        """Push a built image, and return its digest in the registry, which differs from the local digest."""
        if not self._succeeds("tag", _local_name(image), name):
            raise UserError(f"{self.program} could not tag the image as {name}; run the command again")

        with tempfile.TemporaryDirectory(prefix="novacron-push-") as directory:
            file = Path(directory, "digest")
            options = [f"--digestfile={file}"] if self.program == "podman" else []
            command = [self.program, "push", *options, name]
            result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
            if result.returncode:
                raise PushError(self.program, name)
            match = _PUSHED_DIGEST.search(file.read_text() if file.exists() else result.stdout)

        if match is None:
            raise UserError(
                f"{self.program} reported no digest for {name}, so no fleet file was changed. Upgrade "
                f"{self.program}, or pass another --builder"
            )
        return match[1]

    def _succeeds(self, *arguments: str) -> bool:
        # The Dockerfile needs BuildKit, which Docker before version 23 uses only on request.
        environment = {**os.environ, "DOCKER_BUILDKIT": "1"}
        result = subprocess.run([self.program, *arguments], env=environment, stdout=_STDERR, check=False)
        return result.returncode == 0


def find_engine(programs: Sequence[str]) -> Engine:
    """Return the first engine that responds, or raise MissingToolError."""
    problems = []
    for program in programs:
        problem = _problem(program)
        if problem is None:
            return Engine(program)
        problems.append(problem)

    advice = "You need Docker or Podman, or Debian or Ubuntu with skopeo (apt-get install skopeo)"
    if len(programs) < len(ENGINES):
        advice = "To use another builder that is available, omit --builder"
    raise MissingToolError(f"cannot build the images: {', and '.join(problems)}. {advice}")


def _problem(program: str) -> str | None:
    if shutil.which(program) is None:
        return f"{program} is not installed"
    try:
        subprocess.run([program, "info"], capture_output=True, timeout=_INFO_TIMEOUT_SECONDS, check=True)
    except OSError, subprocess.SubprocessError:
        return f"`{program} info` fails ({_START_ADVICE[program]})"
    return None


def _local_name(image: str) -> str:
    return Images(registry="docker.io").reference(image, VERSION)
