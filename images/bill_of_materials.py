"""Generates an image's software bill of materials (SBOM) from the package metadata in its files.

The format is SPDX 2.3 (https://spdx.github.io/spdx-spec/v2.3).
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from email.parser import HeaderParser
from typing import Any
from urllib.parse import quote

from charts_py.contract import names
from images.debian_archive import DPKG_STATUS_DIR, parse_fields
from images.debian_mirror import RELEASE
from images.file_tree import Tree


@dataclass(frozen=True, kw_only=True, order=True)
class Component:
    """One package, with the name and version that its own ecosystem uses."""

    name: str
    version: str
    url: str
    """The package URL (https://github.com/package-url/purl-spec), which vulnerability scanners match on."""
    license: str = "NOASSERTION"
    """An SPDX license expression, or NOASSERTION if the license is only available as text in the package."""


def components(tree: Tree) -> Iterator[Component]:
    """Yield the Debian packages and Python distributions whose metadata is in `tree`."""
    for path, entry in tree.items():
        if path.startswith(f"{DPKG_STATUS_DIR}/") and entry.kind == "file":
            yield _debian_component(parse_fields(entry.data.decode()))
        elif path.endswith(".dist-info/METADATA"):
            yield _python_component(entry.data.decode())


def go_components(build_information: str) -> Iterator[Component]:
    """Yield the modules in the output of `go version -m`: the standard library and each dependency.

    If a dependency has a `replace` directive, the replacement is yielded instead.
    """
    modules: list[tuple[str, str]] = []
    for line in build_information.splitlines():
        if match := re.search(r": go(\S+)$", line):
            modules.append(("stdlib", f"v{match[1]}"))
        columns = line.split("\t")
        if len(columns) > 3 and columns[1] == "dep":
            modules.append((columns[2], columns[3]))
        elif len(columns) > 3 and columns[1] == "=>":
            modules[-1] = (columns[2], columns[3])
    for name, version in modules:
        yield Component(name=name, version=version, url=f"pkg:golang/{name}@{quote(version)}")


def document(image: str, digest: str, created: str, contents: Iterable[Component]) -> dict[str, Any]:
    """Return the SPDX document of one image.

    Args:
        image: The full name of the image.
        digest: The digest of its manifest.
        created: A timestamp such as `2026-12-21T02:30:00Z`.
        contents: The packages in the image. Duplicates are removed.
    """
    unique = sorted(set(contents))
    image_package = {
        "SPDXID": "SPDXRef-image",
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "name": image,
        "primaryPackagePurpose": "CONTAINER",
        "versionInfo": digest,
    }
    return {
        "SPDXID": "SPDXRef-DOCUMENT",
        "creationInfo": {"created": created, "creators": [f"Tool: {names.PRODUCT}-images"]},
        "dataLicense": "CC0-1.0",
        "documentNamespace": f"https://{names.API_GROUP}/spdx/{quote(image, safe='/')}/{digest}",
        "name": image,
        "packages": [
            image_package,
            *(_spdx_package(number, component) for number, component in enumerate(unique)),
        ],
        "relationships": [
            _spdx_relationship("SPDXRef-DOCUMENT", "DESCRIBES", "SPDXRef-image"),
            *(
                _spdx_relationship("SPDXRef-image", "CONTAINS", f"SPDXRef-{number}")
                for number in range(len(unique))
            ),
        ],
        "spdxVersion": "SPDX-2.3",
    }


def render(content: dict[str, Any]) -> str:
    return json.dumps(content, indent=1, sort_keys=True) + "\n"


def _debian_component(control: dict[str, str]) -> Component:
    name, version = control["Package"], control["Version"]
    url = f"pkg:deb/debian/{quote(name)}@{quote(version)}?arch={control['Architecture']}&distro={RELEASE}"
    return Component(name=name, version=version, url=url)


def _python_component(metadata: str) -> Component:
    headers = HeaderParser().parsestr(metadata)
    name, version = headers["Name"], headers["Version"]
    url = f"pkg:pypi/{re.sub(r'[-_.]+', '-', name).lower()}@{quote(version)}"
    return Component(
        name=name, version=version, url=url, license=headers.get("License-Expression", "NOASSERTION")
    )


def _spdx_package(number: int, component: Component) -> dict[str, Any]:
    return {
        "SPDXID": f"SPDXRef-{number}",
        "downloadLocation": "NOASSERTION",
        "externalRefs": [
            {
                "referenceCategory": "PACKAGE-MANAGER",
                "referenceLocator": component.url,
                "referenceType": "purl",
            }
        ],
        "filesAnalyzed": False,
        "licenseDeclared": component.license,
        "name": component.name,
        "versionInfo": component.version,
    }


def _spdx_relationship(element: str, kind: str, related: str) -> dict[str, str]:
    return {"relatedSpdxElement": related, "relationshipType": kind, "spdxElementId": element}
