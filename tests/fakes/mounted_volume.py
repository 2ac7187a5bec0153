"""Write a Secret or ConfigMap volume the way the kubelet does."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from uuid import uuid4


def update_volume(mount: Path, files: Mapping[str, str]) -> None:
    """Replace the volume's files: write them to a new directory, and switch the `..data` symlink to it."""
    data_dir = mount / f"..{uuid4().hex}"
    data_dir.mkdir(parents=True)
    for name, text in files.items():
        (data_dir / name).write_text(text)
        if not (mount / name).is_symlink():
            (mount / name).symlink_to(f"..data/{name}")
    (mount / "..new").symlink_to(data_dir.name)
    (mount / "..new").rename(mount / "..data")
    for link in mount.iterdir():
        if not link.name.startswith(".") and link.name not in files:
            link.unlink()
