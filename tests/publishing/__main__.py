"""Entry point of `python -m tests.publishing`: run the release steps that a pushed tag triggers."""

import shutil
import sys

from tests.harness.runner import main
from tests.harness.toolchain import MissingToolError
from tests.publishing.scenario import run_publishing


def check_skopeo() -> None:
    if shutil.which("skopeo") is None:
        raise MissingToolError("skopeo is missing; on Debian and Ubuntu, run `apt-get install skopeo`")


if __name__ == "__main__":
    description = "The steps of release.yaml that publish a version, against a local registry."
    sys.exit(main("publishing", run_publishing, description, check_skopeo))
