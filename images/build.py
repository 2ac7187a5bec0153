"""How the four images are built, and what differs between them."""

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
from charts_py.tree.atomic_write import replace_file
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
from images.bill_of_materials import Part
from images.command import output
from images.debian_mirror import Mirror
from images.exclusions import trimmed
from images.file_tree import Entry, Layer, Tree


@dataclass(frozen=True, kw_only=True)
class Role:
    image: str
    """As fleet files call it."""
    app: str
    """The workload that runs it."""
    title: str
    etcd: bool = False
    """Whether it has etcd and etcdutl."""

    @property
    def health(self) -> str:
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
STATE: Final = CHECKOUT / ".novacron" / "images"
TOOLS: Final = CHECKOUT / repository.TOOLS
LISTS: Final = Path(__file__).with_name("packages")

_UNKNOWN_COMMIT: Final = f"v{VERSION} 1580601600"
"""For sources without Git history. The time is the fixed one that hatchling gives the files of a wheel."""

ETCD: Final = ("etcd", "etcdutl")
_ENVIRONMENT: Final = {
    "LANG": "C.UTF-8",
    "PATH": "/usr/local/bin:/usr/bin",
    # Its files are read-only, and all bytecode is there.
    "PYTHONDONTWRITEBYTECODE": "1",
    commands.PLAIN_HOST_VARIABLE: commands.ANY_HOST,
}


@dataclass(frozen=True, kw_only=True)
class Commit:
    revision: str
    created: str
    """When, as `2026-12-21T02:30:00Z`."""


@dataclass(frozen=True, kw_only=True)
class Built:
    role: Role
    name: str
    """As container engines call it."""
    image: archive.Image
    bill: dict[str, Any]
    """What it is made of, as SPDX."""


@dataclass(frozen=True, kw_only=True)
class Build:
    architecture: Architecture
    commit: Commit
    sources: Path | None
    """An apt sources file to use in place of this machine's."""
    newest: bool = False
    """Whether the newest Debian packages are taken in place of the listed ones."""
    state: Path = STATE
    """Where packages and finished layers are kept for the next run."""
    say: Callable[[str], None]

    def images(self) -> Iterator[Built]:
        own = architecture.own()
        if own is None:
            raise MissingToolError("images can only be built on Linux, on amd64 or arm64")
        debian = self._debian(self.architecture)
        interpreter = debian if own is self.architecture else self._debian(own)
        self.say("Python packages")
        packages = trimmed(python_files.dependencies(CHECKOUT, self.architecture))
        lowest = {**debian, **packages}
        lowest |= python_files.compiled(lowest, interpreter, own)
        runtime = python_files.runtime(CHECKOUT)
        runtime |= {**python_files.compiled(runtime, interpreter, own), **_health_check()}
        etcd = self._etcd()
        _check_libraries({**lowest, **runtime, **etcd})
        if own is self.architecture:
            python_files.check_imports({**lowest, **runtime}, own)
        else:
            self.say(f"skipping the import test: this computer cannot run {self.architecture.name} programs")
        shared = (
            self._layer("Debian packages, Python and the packages that the runtime imports", lowest),
            self._layer("the runtime", runtime),
        )
        parts = [*bill_of_materials.parts({**lowest, **runtime})]
        etcd_layer, etcd_parts = self._layer("etcd", etcd), self._go_parts()
        for role in ROLES:
            image = archive.image(
                settings(role, self.architecture, VERSION, self.commit),
                (*shared, etcd_layer) if role.etcd else shared,
            )
            name = image_name(role, VERSION)
            found = [*parts, *etcd_parts] if role.etcd else parts
            bill = bill_of_materials.document(name, image.digest, self.commit.created, found)
            yield Built(role=role, name=name, image=image, bill=bill)

    def _debian(self, of: Architecture) -> dict[str, Entry]:
        self.say(f"Debian packages for {of.name}")
        folder = self.state / "debian" / of.name
        mirror = Mirror(folder=folder, architecture=of, sources=self.sources, say=self.say)
        file = LISTS / f"{of.name}.txt"
        packages = mirror.newest() if self.newest else debian_mirror.parse(file.read_text(), file.name)
        return debian_archive.debian(
            debian_archive.read(data, pin.name) for pin, data in mirror.packages(packages)
        )

    def _etcd(self) -> dict[str, Entry]:
        self.say("etcd")
        folder = self._etcd_folder()
        build = CHECKOUT / "tools" / "build.py"
        output(sys.executable, build, "--into", folder, *ETCD, cwd=CHECKOUT, **_go(self.architecture))
        return {
            f"{python_files.PROGRAMS}/{name}": file_tree.file((folder / name).read_bytes(), mode=0o755)
            for name in ETCD
        }

    def _go_parts(self) -> list[Part]:
        programs = (self._etcd_folder() / name for name in ETCD)
        built_of = output("go", "version", "-m", *programs, cwd=CHECKOUT, **_go(self.architecture))
        return [*bill_of_materials.go_parts(built_of)]

    def _etcd_folder(self) -> Path:
        """Where tests have them, too, if they do: a build takes minutes."""
        shared = self.architecture is architecture.own() and TOOLS.is_dir()
        return TOOLS if shared else self.state / "etcd" / self.architecture.name

    def _layer(self, note: str, tree: Tree) -> Layer:
        """Pack a layer, or take it as an earlier build has compressed it: that takes most of the time."""
        packed = file_tree.pack(tree)
        content = file_tree.digest(packed)
        kept = self.state / "layers" / f"{content.removeprefix('sha256:')}.tar.zst"
        if not kept.is_file():
            self.say(f"packing {len(packed) / 1e6:.0f} MB: {note}")
            replace_file(kept, file_tree.compress(packed))
        return Layer(content=content, compressed=kept.read_bytes(), note=note)


def settings(role: Role, of: Architecture, version: str, commit: Commit) -> archive.Settings:
    labels = {
        "created": commit.created,
        "description": role.title,
        "licenses": "Apache-2.0",
        "revision": commit.revision,
        "title": f"{names.PRODUCT}/{role.image}",
        "version": version,
    }
    return archive.Settings(
        architecture=of.name,
        created=commit.created,
        entrypoint=(f"/{python_files.PROGRAMS}/{commands.RUNTIME}",),
        environment={**_ENVIRONMENT, commands.HEALTH_VARIABLE: role.health},
        labels={f"org.opencontainers.image.{name}": value for name, value in labels.items()},
        user=commands.USER_ID,
    )


def image_name(role: Role, version: str) -> str:
    """What fleet files without a registry call the image, in full."""
    return f"docker.io/{names.PRODUCT}/{role.image}:{version}"


def last_commit() -> Commit:
    """The checkout's last commit; its time is SOURCE_DATE_EPOCH where that is set."""
    record = commit_record()
    if record is None and (CHECKOUT / ".git").exists():
        record = output("git", "log", "-1", "--format=%H %ct", cwd=CHECKOUT)  # Raises with Git's reason.
    revision, seconds = (record or _UNKNOWN_COMMIT).split()
    moment = datetime.datetime.fromtimestamp(
        int(os.environ.get("SOURCE_DATE_EPOCH", seconds)), tz=datetime.UTC
    )
    return Commit(revision=revision, created=moment.strftime("%Y-%m-%dT%H:%M:%SZ"))


def _health_check() -> dict[str, Entry]:
    script = Path(__file__).with_name("health-check.sh").read_bytes()
    return {commands.HEALTH_SCRIPT.lstrip("/"): file_tree.file(script, mode=0o755)}


def _check_libraries(tree: Tree) -> None:
    if missing := [f"{path} needs {library}" for path, library in exclusions.missing(tree)]:
        raise UserError(
            (
                "some programs in the image are missing libraries. Add the packages in "
                "images/debian_mirror.py, or exclude the programs in images/exclusions.py:\n"
            )
            + "\n".join(missing)
        )


def _go(of: Architecture) -> dict[str, str]:
    """For programs that run Go, which builds for `of`. The environment has one for machines without."""
    path = f"{os.environ.get('PATH', '')}{os.pathsep}{Path(sys.executable).parent}"
    return {"GOOS": "linux", "GOARCH": of.name, "PATH": path}
