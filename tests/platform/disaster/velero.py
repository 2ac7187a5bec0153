"""Run Velero's server and node agent in pods, installed with the command of the backup guide."""

from __future__ import annotations

import re
import shlex
from pathlib import Path
from typing import Final

from charts_py.contract import names
from images import file_tree
from tests.docs.guide_examples import example
from tests.harness.kubectl import Kubectl
from tests.harness.report import CheckError
from tests.platform import images
from tests.platform.cluster import S3_ACCESS_KEY, S3_SECRET_KEY
from tests.platform.platform import TIMEOUT_SECONDS

IMAGE: Final = "docker.io/novacron/test-velero:1"
"""A CLI that was built from source would install the tag `latest`, which nodes always try to pull."""

_PLUGIN: Final = "velero-plugin-for-aws"
_USER: Final = 1002
_USERS: Final = f"root:x:0:0::/tmp:/bin/sh\ncnb:x:{_USER}:{_USER}::/tmp:/bin/sh\n"
"""Kopia writes its configuration to the home directory."""


def write_images(directory: Path) -> list[Path]:
    debian = images.downloaded_layer("debian")
    server = [
        debian,
        images.layer(file_tree.pack({"etc/passwd": file_tree.file(_USERS.encode())})),
        images.program_layer("velero", "velero"),
        images.program_layer("velero-restore-helper", "velero-restore-helper"),
    ]
    plugin = [debian, images.program_layer(_PLUGIN, _PLUGIN)]
    (plugin_image,) = re.findall(r"--plugins (\S+)", example("velero install"))
    return [
        images.write_image(directory, IMAGE, server, user=_USER),
        images.write_image(directory, f"docker.io/{plugin_image}", plugin, "cp", f"/{_PLUGIN}", "/target"),
    ]


def set_password(kubectl: Kubectl, directory: Path) -> None:
    """Call this function before `install`. Otherwise, Velero stores its public password."""
    (directory / "backup-password").write_text("the same in all clusters\n")
    kubectl.shell(f"cd {shlex.quote(str(directory))}\n{example('velero-repo-credentials')}")


def install(kubectl: Kubectl, directory: Path) -> None:
    credentials = f"[default]\naws_access_key_id={S3_ACCESS_KEY}\naws_secret_access_key={S3_SECRET_KEY}\n"
    (directory / "credentials").write_text(credentials)
    command = example("velero install").strip()
    kubectl.shell(f"cd {shlex.quote(str(directory))}\n{command} --image {IMAGE}")


def back_up(kubectl: Kubectl, name: str, schedule: str = names.HOURLY_BACKUP) -> None:
    """Run a scheduled backup now."""
    in_namespace = ("-n", names.VELERO_NAMESPACE)
    available = "--for=jsonpath={.status.phase}=Available"
    kubectl("wait", "backupstoragelocations", "--all", *in_namespace, available, "--timeout=3m")
    create = f"velero backup create {name} --from-schedule {schedule} --wait"
    kubectl.shell(create, seconds=TIMEOUT_SECONDS)
    if kubectl.get("backups.velero.io", name, *in_namespace)["status"]["phase"] != "Completed":
        raise CheckError(kubectl.shell(f"velero backup describe {name}"))
