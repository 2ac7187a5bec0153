"""Parse container image references as the kubelet does, with github.com/distribution/reference."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from charts_py.contract.version_order import version_numbers

_REGISTRY: Final = r"([a-zA-Z0-9][a-zA-Z0-9.-]*|\[[a-fA-F0-9:]+\])(:\d+)?"
_PATH_PART: Final = r"[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*"
_DIGEST: Final = r"sha256:[0-9a-f]{64}|sha384:[0-9a-f]{96}|sha512:[0-9a-f]{128}"
VALID_REFERENCE: Final = re.compile(
    rf"({_REGISTRY}/)?{_PATH_PART}(/{_PATH_PART})*(:\w[\w.-]{{0,127}})?(@({_DIGEST}))?", re.ASCII
)


class Image(NamedTuple):
    """A container image, or a Helm chart with its version as the tag."""

    name: str
    tag: str = ""
    digest: str = ""
    is_chart: bool = False

    @classmethod
    def parse(cls, reference: str) -> Image:
        name, _, digest = reference.partition("@")
        path, slash, last = name.rpartition("/")
        last, _, tag = last.partition(":")
        return cls(path + slash + last, tag, digest)

    @property
    def registry(self) -> str:
        """The host and port that the name starts with, if any."""
        host, slash, _ = self.name.partition("/")
        is_host = host == "localhost" or "." in host or ":" in host or host != host.lower()
        return host if slash and is_host else ""

    @property
    def program(self) -> str:
        """The last part of the name, which stays the same in another registry."""
        return self.name.rpartition("/")[2]

    @property
    def full_name(self) -> str:
        """The name as a container runtime completes it: `redis` is `docker.io/library/redis`."""
        if self.registry not in ("", "docker.io", "index.docker.io", "registry-1.docker.io"):
            return self.name
        path = self.name.removeprefix(f"{self.registry}/")
        return f"docker.io/{path}" if "/" in path else f"docker.io/library/{path}"

    @property
    def major(self) -> int | None:
        """The major version in the tag. A number of four digits or more is a year or a build number."""
        numbers = version_numbers(self.tag)
        return numbers[0] if numbers and numbers[0] < 1000 else None

    @property
    def revision(self) -> str:
        """The tag and the digest, as they follow the name."""
        return f"{self.tag}@{self.digest}" if self.digest else self.tag or "latest"

    @property
    def reference(self) -> str:
        """The name, the tag and the digest, as a pod names the image."""
        return self.name + (f":{self.tag}" if self.tag else "") + (f"@{self.digest}" if self.digest else "")
