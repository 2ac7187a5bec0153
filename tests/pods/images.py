"""Import container images into the nodes without a registry."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from charts_py.contract.version import VERSION
from images import archive, file_tree
from images.architecture import native
from images.build import ROLES, STATE_DIR, image_name
from tests.harness.toolchain import BINARIES, MissingToolError
from tests.pods.node import PAUSE, Node

_MAJOR_AND_MINOR, _, _PATCH = VERSION.rpartition(".")
NEW_VERSION = f"{_MAJOR_AND_MINOR}.{int(_PATCH) + 1}"
"""The version that a scenario upgrades to. `tag` creates its images."""
UNBUILT_VERSION = f"{_MAJOR_AND_MINOR}.{int(_PATCH) + 2}"


def find_archives(directory: Path = STATE_DIR) -> list[Path]:
    archives = [directory / f"{role.image}.tar" for role in ROLES]
    missing = [archive.name for archive in archives if not archive.is_file()]
    if missing:
        raise MissingToolError(f"no {', '.join(missing)} in {directory}; run `make images`")
    return archives


@contextmanager
def loading(nodes: Sequence[Node], archives: Sequence[Path]) -> Iterator[None]:
    """Import the images into every node in the background, and wait for the imports when the block exits."""
    with ThreadPoolExecutor(len(nodes)) as pool:
        futures = [pool.submit(_load, node, archives) for node in nodes]
        yield
        for future in futures:
            future.result()


def write_pause_image(target: Path) -> None:
    """Build the pause image locally, so that the nodes do not have to pull it."""
    architecture = native()
    assert architecture
    packed = file_tree.pack({"pause": file_tree.file((BINARIES / "pause").read_bytes(), mode=0o755)})
    layer = file_tree.Layer(
        diff_id=file_tree.digest(packed), compressed=file_tree.compress(packed), description="pause"
    )
    settings = archive.ImageConfig(
        architecture=architecture.name,
        created="2026-01-01T00:00:00Z",
        entrypoint=["/pause"],
        environment={},
        labels={},
        user=65535,
    )
    target.write_bytes(archive.pack(archive.assemble(settings, [layer]), PAUSE))


def tag(nodes: Sequence[Node], version: str, new: str) -> None:
    """Tag the images of `version` as version `new` on every node."""
    for node in nodes:
        for role in ROLES:
            node.ctr("images", "tag", "--force", image_name(role, version), image_name(role, new))


def _load(node: Node, archives: Sequence[Path]) -> None:
    for path in archives:
        node.ctr("images", "import", path)
