"""Translate the Helm options of a source into the arguments of `helm template`."""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from charts_py.application_sets import placeholders
from charts_py.contract.accessors import mappings, text
from charts_py.inputs.credential_patterns import ENCRYPTED_PLACEHOLDER
from charts_py.renderers import helm_secrets
from charts_py.renderers.cache import Cache
from charts_py.renderers.error_output import Input
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.objects import UnreadInput
from charts_py.renderers.source import Source
from charts_py.renderers.value_files import TreeOfRef, ValueFile, file_parameters, value_files

_SWITCHES: Final = {"skipSchemaValidation": "--skip-schema-validation", "skipTests": "--skip-tests"}
_MAX_RELEASE_LENGTH: Final = 53
_VALUES_FLAG: Final = "--values="


@dataclass(frozen=True, kw_only=True)
class FileFlag:
    """A flag that ends with the path of a staged file."""

    prefix: str
    path: str
    content: bytes
    unread: UnreadInput | None = None
    """The encrypted file for which the content stands in."""

    @property
    def safe_name(self) -> str:
        """A name that the user recognizes in Helm's errors, and that has no comma at which Helm splits it."""
        basename = posixpath.basename(self.path.partition("?")[0]).rpartition("@")[2]
        return re.sub(r"[^A-Za-z0-9.-]", "_", basename[-100:])


def file_flags(source: Source, tree_of_ref: TreeOfRef, cache: Cache) -> list[FileFlag]:
    """Return the flags that pass files to Helm, in order."""
    flags: list[FileFlag] = []
    for file in value_files(source, tree_of_ref):
        content = file.read(cache)
        unread = None
        if file.uses_helm_secrets or helm_secrets.is_encrypted_file(content, file.path):
            unread = _encrypted_input(file, content, flags)
            content = helm_secrets.with_placeholders(content, file.path)
        flags.append(FileFlag(prefix=_VALUES_FLAG, path=file.path, content=content, unread=unread))

    values = text(source.options, "values")
    if source.options.get("valuesObject") is not None:
        values = json.dumps(source.options["valuesObject"], ensure_ascii=False)
    if values:
        flags.append(FileFlag(prefix=_VALUES_FLAG, path="inline-values", content=values.encode()))

    for name, file in file_parameters(source, tree_of_ref).items():
        if "," in name or "=" in name:  # Helm would read the rest of the name as another path.
            raise BrokenSourceError(f"{name} is not a valid name of a file parameter.", "Rename it.")
        content = file.read(cache)
        unread = None
        if file.uses_helm_secrets:
            unread = _encrypted_input(file, content, flags)
            content = ENCRYPTED_PLACEHOLDER.encode()
        flags.append(FileFlag(prefix=f"--set-file={name}=", path=file.path, content=content, unread=unread))
    return flags


def _encrypted_input(file: ValueFile, content: bytes, earlier_flags: Sequence[FileFlag]) -> UnreadInput:
    # A later file overrides an earlier one, which their equal placeholders do not show.
    position = sum(flag.unread is not None for flag in earlier_flags)
    path = file.tree.resolve(file.path) if file.tree else ""
    reason = "the file is encrypted, and helm-secrets decrypts it"
    return UnreadInput.of(path, b"%d\n" % position + content, reason)


def inputs(source: Source, flags: Sequence[FileFlag]) -> Iterator[Input]:
    """Yield the values that Helm receives, including the chart's defaults."""
    yield from mappings(source.options, "parameters")
    for path in source.tree.walk(source.path):
        if posixpath.basename(path) == "values.yaml":
            yield source.tree.read(path) or b""
    for flag in flags:
        if flag.prefix == _VALUES_FLAG:
            yield flag.content
        else:
            yield {flag.prefix.rstrip("="): flag.content.decode(errors="replace")}


def check_name_template(template: str) -> None:
    """Refuse a DNS lookup. Helm disables the function in a chart, but not in a release name."""
    if "getHostByName" in template:
        raise NotRenderedError("The release name needs a DNS lookup.", "Use a fixed release name.")


def template_flags(source: Source) -> list[str]:
    """Return the flags that name no file."""
    options, request = source.options, source.request
    release = text(options, "releaseName") or request.application.split("_", 1)[-1]
    if len(release) > _MAX_RELEASE_LENGTH:
        release = placeholders.abbreviate(release)
    check_name_template(release)
    flags = [f"--name-template={release}", *source.cluster_flags("--")]
    if namespace := text(options, "namespace") or request.namespace:
        flags.append(f"--namespace={namespace}")
    for parameter in mappings(options, "parameters"):
        flag = "--set-string" if parameter.get("forceString") else "--set"
        value = request.expand(text(parameter, "value"))
        if not (value.startswith("{") and value.endswith("}")):  # Helm reads `{a,b}` as a list.
            value = re.sub(r"(?<!\\),", r"\\,", value)
        flags.append(f"{flag}={text(parameter, 'name')}={value}")
    if not options.get("skipCrds"):
        flags.append("--include-crds")
    return flags + [flag for option, flag in _SWITCHES.items() if options.get(option)]
