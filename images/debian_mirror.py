"""Selects, locks and downloads the images' Debian packages with `apt-get`.

The locked package lists are in `images/packages/`, one per architecture.
"""

from __future__ import annotations

import datetime
import hashlib
import re
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.output.run_lock import run_lock
from images.architecture import Architecture
from images.command import check_output
from images.debian_archive import parse_fields

REQUIRED_PACKAGES: Final = (
    *("base-files", "bash", "ca-certificates", "coreutils", "curl", "grep", "libpython3-stdlib"),
    *("libstdc++6", "python3-minimal", "sed"),
)
"""The packages that the runtime and the commands in the runbooks need. apt adds their
dependencies.
"""

EXCLUDED_PACKAGES: Final = {
    "debconf": "prompts during package installation, which never runs in the image",
    "debianutils": "only maintainer scripts use it",
    "dpkg": "installs packages",
    "libdb5.3t64": "only libsasl2-modules-db and Python's dbm need it",
    "libmd0": "only dpkg needs it",
    "libncursesw6": "terminal UI library; bash works without it",
    "libreadline8t64": "only Python's interactive prompt uses it",
    "libsasl2-modules-db": "on-disk password database",
    "libsqlite3-0": "no component uses SQLite",
    "libsystemd0": "only commands that list logged-in users need it",
    "libuuid1": "Python can generate UUIDs without it",
    "mawk": "no command calls it",
    "media-types": "Python already knows the media types that are served",
    "netbase": "service names; ports are always specified by number",
    "openssl": "the command-line tool; the library is a separate package",
    "openssl-provider-legacy": "insecure ciphers",
    "readline-common": "readline configuration; the defaults are sufficient",
    "tar": "only dpkg needs it",
    "tzdata": "all times are in UTC",
}
"""Declared dependencies that the images work without, each with the reason."""

_TIMESTAMP_LINE = re.compile(r"^# Archive of (\d{8}T\d{6}Z)$", re.MULTILINE)
_PIN_LINE = re.compile(r"(?P<name>\S+) (?P<version>\S+) sha256:(?P<digest>[0-9a-f]{64})")


@dataclass(frozen=True, kw_only=True, order=True)
class Pin:
    """A package that is locked to one exact file."""

    name: str
    version: str
    digest: str
    """The file's SHA-256 digest in hexadecimal."""


@dataclass(frozen=True, kw_only=True)
class PackageList:
    timestamp: str
    """When the list was locked, such as `20261221T023000Z`. Debian keeps a snapshot of its archive at that
    time.
    """
    pins: tuple[Pin, ...]


def render(packages: PackageList, arch: str) -> str:
    head = (
        f"# Debian packages in the images for {arch}. Renew with: make lock-images\n"
        f"# Archive of {packages.timestamp}\n"
    )
    return head + "".join(f"{pin.name} {pin.version} sha256:{pin.digest}\n" for pin in sorted(packages.pins))


def parse(text: str, file: str) -> PackageList:
    timestamp = _TIMESTAMP_LINE.search(text)
    if timestamp is None:
        raise UserError(f"{file}: the line `# Archive of DATE` is missing; run: make lock-images")
    pins = []
    for number, line in enumerate(text.splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        match = _PIN_LINE.fullmatch(line)
        if match is None:
            raise UserError(
                f"{file}:{number}: expected `name version sha256:digest`, found: {line}; run: make "
                "lock-images"
            )
        pins.append(Pin(**match.groupdict()))
    return PackageList(timestamp=timestamp[1], pins=tuple(pins))


def packages_to_install(simulation: str) -> list[tuple[str, str]]:
    """Return the names and versions that `apt-get install --simulate` prints, except EXCLUDED_PACKAGES."""
    matches = re.findall(r"^Inst (\S+) \((\S+) ", simulation, re.MULTILINE)
    return [(name, version) for name, version in matches if name not in EXCLUDED_PACKAGES]


def parse_pins(paragraphs: str) -> Iterable[Pin]:
    """Yield a pin for each paragraph in the output of `apt-cache show`."""
    for paragraph in paragraphs.strip().split("\n\n"):
        control = parse_fields(paragraph)
        yield Pin(name=control["Package"], version=control["Version"], digest=control["SHA256"])


RELEASE: Final = "trixie"
"""The Debian release that the images are based on."""

KEYRING: Final = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
"""The keys that may sign Debian's package indexes. Debian and Ubuntu ship them in debian-archive-keyring."""

_SUITE = re.compile(r"(bookworm|trixie|forky|duke|sid|stable|testing)(-updates|-security)?")
_HINT: Final = f"pass an apt sources file for {RELEASE} with --sources FILE (make images SOURCES=FILE)"


def sources_from_targets(targets: str) -> str:
    """Return an apt sources file that selects RELEASE from this computer's Debian mirrors.

    Args:
        targets: One `URL SUITE ORIGIN` line for each index that this computer's apt reads. The origin is
            needed because third-party repositories use Debian's suite names too.
    """
    mirrors = set()
    for line in targets.splitlines():
        url, suite, origin = line.split(" ", 2)
        if origin == "Debian" and (match := _SUITE.fullmatch(suite)):
            mirrors.add((url, RELEASE + (match[2] or "")))
    if not mirrors:
        raise UserError(
            f"apt has no Debian mirror configured on this computer; run `apt-get update`, or {_HINT}"
        )
    return "\n".join(
        f"Types: deb\nURIs: {url}\nSuites: {suite}\nComponents: main\nSigned-By: {KEYRING}\n"
        for url, suite in sorted(mirrors)
    )


@dataclass(frozen=True, kw_only=True)
class Mirror:
    """The Debian archive for one architecture. Builds that share its directory are serialized by a lock."""

    directory: Path
    """Caches the package indexes and packages between builds."""
    architecture: Architecture
    sources: Path | None = None
    """An apt sources file to use instead of this computer's mirrors."""
    log: Callable[[str], None]

    def newest(self) -> PackageList:
        """Resolve the required packages to the newest versions on the mirror."""
        with self._lock():
            self._update()
            selected = packages_to_install(self._apt("apt-get", "install", "--simulate", *REQUIRED_PACKAGES))
            paragraphs = self._apt("apt-cache", "show", *(f"{name}={version}" for name, version in selected))
        timestamp = datetime.datetime.now(tz=datetime.UTC).strftime("%Y%m%dT%H%M%SZ")
        return PackageList(timestamp=timestamp, pins=tuple(sorted(parse_pins(paragraphs))))

    def packages(self, packages: PackageList) -> Iterator[tuple[Pin, bytes]]:
        """Yield the content of each package. Download any that are not cached, and verify all digests."""
        with self._lock():
            missing = [pin for pin in packages.pins if not self._is_cached(pin)]
            if missing:
                self._fetch(missing, packages.timestamp)
        for pin in packages.pins:
            yield pin, self._cache_path(pin).read_bytes()

    def _lock(self) -> AbstractContextManager[None]:
        return run_lock(self.directory / "lock", report=self.log)

    def _fetch(self, pins: Iterable[Pin], timestamp: str) -> None:
        self._update()
        download_dir = self.directory / "new"
        shutil.rmtree(download_dir, ignore_errors=True)
        download_dir.mkdir(parents=True)
        try:
            self._apt("apt-get", "download", *(f"{pin.name}={pin.version}" for pin in pins), cwd=download_dir)
        except UserError as error:
            raise UserError(
                f"{error}\nMirrors keep only the newest packages. Use those with --newest, or lock them "
                f"for everyone with `make lock-images`. Alternatively, {_HINT} that points to a snapshot "
                f"of the Debian archive from {timestamp}"
            ) from error
        for pin in pins:
            (downloaded,) = download_dir.glob(f"{pin.name}_*.deb")
            digest = hashlib.sha256(downloaded.read_bytes()).hexdigest()
            if digest != pin.digest:
                raise UserError(
                    f"{pin.name} {pin.version}: the downloaded file has digest {digest}, but the locked "
                    f"digest is {pin.digest}; nothing was built"
                )
            downloaded.replace(self._cache_path(pin))

    def _cache_path(self, pin: Pin) -> Path:
        return self.directory / f"{pin.digest}.deb"

    def _is_cached(self, pin: Pin) -> bool:
        file = self._cache_path(pin)
        return file.is_file() and hashlib.sha256(file.read_bytes()).hexdigest() == pin.digest

    def _update(self) -> None:
        if shutil.which("apt-get") is None:
            raise MissingToolError(
                "apt-get was not found; build images on Debian or Ubuntu, or pass --builder docker or podman"
            )
        if not KEYRING.exists():
            raise MissingToolError(f"{KEYRING} is missing; run: apt-get install debian-archive-keyring")
        for subdirectory in ("lists/partial", "archives/partial"):
            (self.directory / subdirectory).mkdir(parents=True, exist_ok=True)
        (self.directory / "status").touch()
        (self.directory / "debian.sources").write_text(self._sources_text())
        (self.directory / "apt.conf").write_text(self._apt_config())
        self._apt("apt-get", "update")

    def _sources_text(self) -> str:
        if self.sources is not None:
            try:
                return self.sources.read_text()
            except OSError as error:
                raise UserError(f"{self.sources}: {error.strerror}; {_HINT}") from error
        return sources_from_targets(
            check_output(
                *("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE) $(ORIGIN)"),
                "Created-By: Packages",
                LC_ALL="C",
            )
        )

    def _apt_config(self) -> str:
        directory = self.directory.resolve()
        settings = {
            "APT::Architecture": self.architecture.name,
            "APT::Architectures": self.architecture.name,
            "APT::Install-Recommends": "false",
            # The indexes of an archive snapshot are past their expiry date, but still usable.
            "Acquire::Check-Valid-Until": "false",
            "Acquire::Languages": "none",
            # apt's sandbox user has no write access to the checkout.
            "APT::Sandbox::User": "",
            "Dir::State": directory,
            "Dir::State::status": directory / "status",
            "Dir::Cache": directory,
            "Dir::Etc::SourceList": directory / "debian.sources",
            "Dir::Etc::SourceParts": "/dev/null",
            "Dir::Etc::PreferencesParts": "/dev/null",
        }
        return "".join(f'{name} "{value}";\n' for name, value in settings.items())

    def _apt(self, *command: str, cwd: Path | None = None) -> str:
        settings = (self.directory / "apt.conf").resolve()
        return check_output(*command, cwd=cwd, LC_ALL="C", APT_CONFIG=str(settings))
