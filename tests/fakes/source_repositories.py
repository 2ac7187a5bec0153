"""Small charts, kustomizations and Git repositories for tests of the renderers."""

from __future__ import annotations

import subprocess
from collections.abc import Mapping
from pathlib import Path, PurePath

Files = Mapping[str, str | bytes | PurePath]
"""The content of each file. A `PurePath` is the target of a symbolic link."""

VALUES_TEMPLATE = """\
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-{{ .Chart.Name }}
  namespace: {{ .Release.Namespace }}
data:
  version: {{ .Chart.Version | quote }}
  values: {{ toJson .Values | quote }}
"""


def chart(directory: str, version: str = "1.0.0", metadata: str = "") -> dict[str, str]:
    """Return a chart that renders its version and its values into a ConfigMap."""
    name = Path(directory).name
    return {
        f"{directory}/Chart.yaml": f"apiVersion: v2\nname: {name}\nversion: {version}\n{metadata}",
        f"{directory}/values.yaml": "replicas: 1\n",
        f"{directory}/templates/values.yaml": VALUES_TEMPLATE,
    }


def config_map(name: str) -> str:
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n"


def write(root: Path, files: Files) -> None:
    root.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, PurePath):
            path.symlink_to(content)
        else:
            path.write_bytes(content.encode() if isinstance(content, str) else content)


def git(root: Path, *arguments: str) -> str:
    command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments]
    return subprocess.run(command, cwd=root, check=True, capture_output=True, text=True).stdout.strip()


def commit(root: Path, files: Files) -> str:
    """Commit files to the branch `main` of a repository, which may be new, and return the commit."""
    write(root, files)
    git(root, "init", "--initial-branch=main")
    git(root, "add", "--all")
    git(root, "commit", "--allow-empty", "--message=change")
    return git(root, "rev-parse", "HEAD")
