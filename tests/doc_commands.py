"""What people type by a page: the commands for a cluster, and the rights that these need."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names

PROGRAMS: Final = ("kubectl", "velero")
LOOK: Final = ("get", "list")

_CORE: Final = (
    "pods pods/log pods/exec events services secrets configmaps persistentvolumeclaims resourcequotas"
)
_KINDS: Final = {
    "": f"{_CORE} nodes namespaces persistentvolumes",
    "apps": "deployments statefulsets daemonsets",
    "batch": "jobs cronjobs",
    "autoscaling": "horizontalpodautoscalers",
    "autoscaling.k8s.io": "verticalpodautoscalers",
    "policy": "poddisruptionbudgets",
    "networking.k8s.io": "networkpolicies",
    "coordination.k8s.io": "leases",
    "cert-manager.io": "certificates certificaterequests",
    "velero.io": "backups schedules restores backupstoragelocations datauploads downloadrequests",
    "postgresql.cnpg.io": "clusters backups",
    "redis.redis.opstreelabs.in": "redisclusters",
    names.API_GROUP: "novacronregions",
}
"""By API group."""

_SHORT: Final = {
    "deploy": "deployments",
    "hpa": "horizontalpodautoscalers",
    "pdb": "poddisruptionbudgets",
    "pv": "persistentvolumes",
    "pvc": "persistentvolumeclaims",
    "quota": "resourcequotas",
    "vpa": "verticalpodautoscalers",
}
_EVERYWHERE: Final = ("nodes", "namespaces", "persistentvolumes")
"""Kinds that are in no namespace."""

_WITH_VALUE: Final = ("--context", "--kubecontext", "-n", "-l", "-o", "-c", "-p", "-L", "--field-selector")


@dataclass(frozen=True, kw_only=True)
class Right:
    group: str
    resource: str
    """With its subresource."""
    verb: str
    namespace: str
    """Empty for what is in none."""


@dataclass(frozen=True, kw_only=True)
class Typed:
    words: tuple[str, ...]
    place: int
    """Where in the page its code begins."""

    @property
    def text(self) -> str:
        return " ".join(self.words)

    @property
    def context(self) -> str | None:
        return self._value("--context" if self.words[0] == "kubectl" else "--kubecontext")

    def rights(self) -> Iterator[Right]:
        """Raises KeyError for what isn't known here."""
        program, *own = self.words
        own = own[: own.index("--")] if "--" in own else own
        words = [
            word
            for before, word in zip(("", *own), own, strict=False)
            if not word.startswith("-") and before not in _WITH_VALUE
        ]
        yield from (_of_velero if program == "velero" else _of_kubectl)(words, self._value("-n") or "default")

    def _value(self, option: str) -> str | None:
        return self.words[self.words.index(option) + 1] if option in self.words else None


def typed(page: str, programs: tuple[str, ...] = PROGRAMS) -> Iterator[Typed]:
    """Every command of these programs in a page's examples and between its words."""
    for found in re.finditer(
        r"^ *```bash\n(.*?)^ *```$|(?<!`)`([^`\n]+)`(?!`)", page, re.MULTILINE | re.DOTALL
    ):
        code = (found[1] or found[2]).replace("\\\n", " ")
        if found[1] or code.startswith(programs):
            for line in code.splitlines():
                if any(f"{program} " in line for program in programs):
                    for words in _commands(line, programs):
                        yield Typed(words=words, place=found.start())


def _commands(line: str, programs: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    lexer = shlex.shlex(line, posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    command: list[str] = []
    for word in (*lexer, ";"):
        if set(word) <= set("();<>|&"):
            if command:
                yield tuple(command)
            command = []
        elif command or word in programs:
            command.append(word)


def _kind(word: str, verb: str, namespace: str, part: str = "") -> Right:
    """Of `pod`, `cluster.postgresql.cnpg.io` or `deployment/novacron-api`. A variable is a pod."""
    word = "pod" if word.startswith("$") else word
    name, _, group = word.partition("/")[0].partition(".")
    called = {name, f"{name}s", _SHORT.get(name, "")}
    for each, kinds in _KINDS.items():
        for kind in kinds.split():
            if kind in called and group in ("", each):
                where = "" if kind in _EVERYWHERE else namespace
                return Right(group=each, resource=kind + part, verb=verb, namespace=where)
    raise KeyError(f"{word}: add it to _KINDS in {__file__}")


def _of_kubectl(words: list[str], namespace: str) -> Iterator[Right]:
    match words:
        case ["get" | "describe" | "wait", kinds, *_]:
            for kind in kinds.split(","):
                yield from (_kind(kind, verb, namespace) for verb in LOOK)
        case ["logs" | "exec" as verb, *_]:
            part, needed = ("/log", "get") if verb == "logs" else ("/exec", "create")
            yield _kind("pods", needed, namespace, part)
        case ["top", kind, *_]:
            yield Right(group="metrics.k8s.io", resource=kind, verb="list", namespace=namespace)
        case ["scale", kind, *_]:
            yield _kind(kind, "patch", namespace, "/scale")
        case ["delete" | "patch" | "create" as verb, kind, *_]:
            yield _kind(kind, verb, namespace)
        case ["taint", *_]:
            yield _kind("nodes", "patch", namespace)
        case ["cnpg", "backup", *_]:
            yield _kind("backups.postgresql.cnpg.io", "create", namespace)
        case ["config", *_]:
            pass
        case _:
            raise KeyError(f"kubectl {' '.join(words)}: say in {__file__} what it needs")


def _of_velero(words: list[str], _: str) -> Iterator[Right]:
    kind, verb, *_others = words
    resource, needed = {
        "get": (f"{kind}s", "list"),
        "create": (f"{kind}s", "create"),
        "unpause": (f"{kind}s", "patch"),
        "logs": ("downloadrequests", "create"),
    }[verb]
    yield _kind(f"{resource}.velero.io", needed, names.VELERO_NAMESPACE)
