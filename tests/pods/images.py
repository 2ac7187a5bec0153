"""The images that pods run, brought to the nodes without a registry."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from images import archive, file_tree
from images.architecture import own
from images.build import ROLES, STATE, image_name
from tests.harness.toolchain import BINARIES, MissingToolError
from tests.pods.node import PAUSE, Node


def find(folder: Path = STATE) -> list[Path]:
    archives = [folder / f"{role.image}.tar" for role in ROLES]
    missing = [archive.name for archive in archives if not archive.is_file()]
    if missing:
        raise MissingToolError(f"no {', '.join(missing)} in {folder}; run `make images`")
    return archives


@contextmanager
def loading(nodes: Sequence[Node], archives: Sequence[Path]) -> Iterator[None]:
    """Give every node all of these images during the block."""
    with ThreadPoolExecutor(len(nodes)) as pool:
        loaded = [pool.submit(_load, node, archives) for node in nodes]
        yield
        for each in loaded:
            each.result()


def write_pause(target: Path) -> None:
    """The image of a pod's first process, made here: no registry is asked for it."""
    architecture = own()
    assert architecture
    packed = file_tree.pack({"pause": file_tree.file((BINARIES / "pause").read_bytes(), mode=0o755)})
    only = file_tree.Layer(
        content=file_tree.digest(packed), compressed=file_tree.compress(packed), note="pause"
    )
    settings = archive.Settings(
        architecture=architecture.name,
        created="2026-01-01T00:00:00Z",
        entrypoint=["/pause"],
        environment={},
        labels={},
        user=65535,
    )
    target.write_bytes(archive.pack(archive.image(settings, [only]), PAUSE))


def tag(nodes: Sequence[Node], version: str, new: str) -> None:
    """Call the images of a version by another one's name, too."""
    for node in nodes:
        for role in ROLES:
            node.ctr("images", "tag", "--force", image_name(role, version), image_name(role, new))


def _load(node: Node, archives: Sequence[Path]) -> None:
    for each in archives:
        node.ctr("images", "import", each)
