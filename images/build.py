"""Builds the four container images: api, consensus, dwcp-network and operator.

All images share a layer of dependencies and a layer with the runtime, and the consensus image adds a layer
with etcd. Otherwise they differ only in their labels and health check URL.
"""

from __future__ import annotations

import datetime
import os
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from charts_py.contract import names, repository
from charts_py.contract.access.ports import HEALTH_PATHS
from charts_py.contract.processes import commands
from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.version import VERSION, commit_record
from charts_py.output.atomic_write import replace_file
from images import (
    architecture,
    archive,
    bill_of_materials,
    debian_archive,
    debian_mirror,
    exclusions,
    file_tree,
    python_files,
)
from images.architecture import Architecture
from images.bill_of_materials import Component
from images.command import check_output
from images.debian_mirror import Mirror
from images.exclusions import trim
from images.file_tree import Entry, Layer, Tree


@dataclass(frozen=True, kw_only=True)
class Role:
    """The properties that distinguish one image from the others."""

    image: str
    """The image's name in fleet files."""
    app: str
    """The workload that runs the image."""
    title: str
    etcd: bool = False
    """Whether the image includes etcd and etcdutl."""

    @property
    def health_url(self) -> str:
        port, _, ready = HEALTH_PATHS[self.app]
        return f"http://localhost:{port.number}{ready}"


ROLES: Final = (
    Role(image="api", app=names.API, title="The API server of a NovaCron region"),
    Role(
        image="consensus",
        app=names.CONSENSUS,
        title="A member of a NovaCron consensus (etcd) cluster",
        etcd=True,
    ),
    Role(
        image="dwcp-network", app=names.DWCP, title="Replicates disk images and VMs between NovaCron regions"
    ),
    Role(image="operator", app=names.OPERATOR, title="The operator of a NovaCron region"),
)


CHECKOUT: Final = Path(__file__).resolve().parents[1]
STATE_DIR: Final = CHECKOUT / ".novacron" / "images"
TOOLS: Final = CHECKOUT / repository.TOOLS
PACKAGE_LISTS_DIR: Final = Path(__file__).with_name("packages")

_UNKNOWN_COMMIT: Final = f"v{VERSION} 1580601600"
"""Used for sources without Git history. The time is the fixed timestamp that hatchling uses in wheels."""

ETCD_PROGRAMS: Final = ("etcd", "etcdutl")
_ENVIRONMENT: Final = {
    "LANG": "C.UTF-8",
    "PATH": "/usr/local/bin:/usr/bin",
    # The file system is read-only, and all bytecode is precompiled.
    "PYTHONDONTWRITEBYTECODE": "1",
    commands.PLAIN_HOST_VARIABLE: commands.ANY_HOST,
}


@dataclass(frozen=True, kw_only=True)
class Commit:
    revision: str
    created: str
    """The commit time, such as `2026-12-21T02:30:00Z`."""


@dataclass(frozen=True, kw_only=True)
class BuiltImage:
    role: Role
    name: str
    """The full name, as container engines show it."""
    image: archive.Image
    sbom: dict[str, Any]
    """The SPDX document."""


@dataclass(frozen=True, kw_only=True)
class ImageBuilder:
    """Builds all images for one architecture."""

    architecture: Architecture
    commit: Commit
    sources: Path | None
    """An apt sources file to use instead of this computer's mirrors."""
    newest: bool = False
    """Whether to use the newest Debian packages instead of the locked versions."""
    state: Path = STATE_DIR
    """The directory that caches packages and compressed layers between builds."""
    log: Callable[[str], None]

    def images(self) -> Iterator[BuiltImage]:
        """Build the layers, check libraries and imports, and yield the image of each role."""
        native = architecture.native()
        if native is None:
            raise MissingToolError("images can only be built on Linux, on amd64 or arm64")
        debian = self._debian_files(self.architecture)
        interpreter = debian if native is self.architecture else self._debian_files(native)
        self.log("Python packages")
        packages = trim(python_files.dependencies(CHECKOUT, self.architecture))
        base = {**debian, **packages}
        base |= python_files.compile_bytecode(base, interpreter, native)
        runtime = python_files.runtime(CHECKOUT)
        runtime |= {**python_files.compile_bytecode(runtime, interpreter, native), **_health_check_files()}
        etcd = self._etcd_files()
        _check_libraries({**base, **runtime, **etcd})
        if native is self.architecture:
            python_files.check_imports({**base, **runtime}, native)
        else:
            self.log(f"skipping the import test: this computer cannot run {self.architecture.name} programs")
        shared = (
            self._layer("Debian packages, Python and the packages that the runtime imports", base),
            self._layer("the runtime", runtime),
        )
        components = [*bill_of_materials.components({**base, **runtime})]
        etcd_layer, etcd_components = self._layer("etcd", etcd), self._go_components()
        for role in ROLES:
            image = archive.assemble(
                image_config(role, self.architecture, VERSION, self.commit),
                (*shared, etcd_layer) if role.etcd else shared,
            )
            name = image_name(role, VERSION)
            contents = [*components, *etcd_components] if role.etcd else components
            sbom = bill_of_materials.document(name, image.digest, self.commit.created, contents)
            yield BuiltImage(role=role, name=name, image=image, sbom=sbom)

    def _debian_files(self, target: Architecture) -> dict[str, Entry]:
        self.log(f"Debian packages for {target.name}")
        directory = self.state / "debian" / target.name
        mirror = Mirror(directory=directory, architecture=target, sources=self.sources, log=self.log)
        file = PACKAGE_LISTS_DIR / f"{target.name}.txt"
        packages = mirror.newest() if self.newest else debian_mirror.parse(file.read_text(), file.name)
        return debian_archive.root_file_system(
            debian_archive.read(data, pin.name) for pin, data in mirror.packages(packages)
        )

    def _etcd_files(self) -> dict[str, Entry]:
        self.log("etcd")
        directory = self._etcd_dir()
        build = CHECKOUT / "tools" / "build.py"
        check_output(
            sys.executable,
            build,
            "--from-source",  # A downloaded etcd would change the image's digest.
            "--into",
            directory,
            *ETCD_PROGRAMS,
            cwd=CHECKOUT,
            **_go_environment(self.architecture),
        )
        return {
            f"{python_files.PROGRAMS_DIR}/{name}": file_tree.file((directory / name).read_bytes(), mode=0o755)
            for name in ETCD_PROGRAMS
        }

    def _go_components(self) -> list[Component]:
        programs = (self._etcd_dir() / name for name in ETCD_PROGRAMS)
        build_information = check_output(
            "go", "version", "-m", *programs, cwd=CHECKOUT, **_go_environment(self.architecture)
        )
        return [*bill_of_materials.go_components(build_information)]

    def _etcd_dir(self) -> Path:
        """Return the directory for the etcd binaries.

        Reuse the tests' binaries, because a build takes minutes.
        """
        shared = self.architecture is architecture.native() and TOOLS.is_dir()
        return TOOLS if shared else self.state / "etcd" / self.architecture.name

    def _layer(self, description: str, tree: Tree) -> Layer:
        """Pack a layer. Compression takes most of the build time, so compressed layers are cached."""
        packed = file_tree.pack(tree)
        content = file_tree.digest(packed)
        cache_file = self.state / "layers" / f"{content.removeprefix('sha256:')}.tar.zst"
        if not cache_file.is_file():
            self.log(f"packing {len(packed) / 1e6:.0f} MB: {description}")
            replace_file(cache_file, file_tree.compress(packed))
        return Layer(diff_id=content, compressed=cache_file.read_bytes(), description=description)


def image_config(role: Role, target: Architecture, version: str, commit: Commit) -> archive.ImageConfig:
    labels = {
        "created": commit.created,
        "description": role.title,
        "licenses": "Apache-2.0",
        "revision": commit.revision,
        "title": f"{names.PRODUCT}/{role.image}",
        "version": version,
    }
    return archive.ImageConfig(
        architecture=target.name,
        created=commit.created,
        entrypoint=(f"/{python_files.PROGRAMS_DIR}/{commands.RUNTIME}",),
        environment={**_ENVIRONMENT, commands.HEALTH_VARIABLE: role.health_url},
        labels={f"org.opencontainers.image.{name}": value for name, value in labels.items()},
        user=commands.USER_ID,
    )


def image_name(role: Role, version: str) -> str:
    """Return the full name that a fleet file without a registry resolves the image to."""
    return f"docker.io/{names.PRODUCT}/{role.image}:{version}"


def last_commit() -> Commit:
    """Return the checkout's last commit. SOURCE_DATE_EPOCH, if set, overrides its time."""
    record = commit_record()
    if record is None and (CHECKOUT / ".git").exists():
        # Raises with Git's error.
        record = check_output("git", "log", "-1", "--format=%H %ct", cwd=CHECKOUT)
    revision, seconds = (record or _UNKNOWN_COMMIT).split()
    created = datetime.datetime.fromtimestamp(
        int(os.environ.get("SOURCE_DATE_EPOCH", seconds)), tz=datetime.UTC
    )
    return Commit(revision=revision, created=created.strftime("%Y-%m-%dT%H:%M:%SZ"))


def _health_check_files() -> dict[str, Entry]:
    script = Path(__file__).with_name("health-check.sh").read_bytes()
    return {commands.HEALTH_SCRIPT.lstrip("/"): file_tree.file(script, mode=0o755)}


def _check_libraries(tree: Tree) -> None:
    if missing := [f"{path} needs {library}" for path, library in exclusions.missing_libraries(tree)]:
        raise UserError(
            (
                "some programs in the image are missing libraries. Add the packages in "
                "images/debian_mirror.py, or exclude the programs in images/exclusions.py:\n"
            )
            + "\n".join(missing)
        )


def _go_environment(target: Architecture) -> dict[str, str]:
    """Return the variables that make Go build for `target`. The virtual environment's Go is the fallback."""
    path = f"{os.environ.get('PATH', '')}{os.pathsep}{Path(sys.executable).parent}"
    return {"GOOS": "linux", "GOARCH": target.name, "PATH": path}
