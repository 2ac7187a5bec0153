"""Parse the commands in the docs, and derive the RBAC permissions that kubectl and velero commands need."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names

PROGRAMS: Final = ("kubectl", "velero")
READ_VERBS: Final = ("get", "list")

_CORE: Final = (
    "pods pods/log pods/exec events services secrets configmaps persistentvolumeclaims resourcequotas"
)
_KINDS: Final = {
    "": f"{_CORE} nodes namespaces persistentvolumes",
    "apps": "deployments statefulsets daemonsets",
    "argoproj.io": "applications applicationsets",
    "batch": "jobs cronjobs",
    "autoscaling": "horizontalpodautoscalers",
    "autoscaling.k8s.io": "verticalpodautoscalers",
    "policy": "poddisruptionbudgets",
    "networking.k8s.io": "networkpolicies",
    "coordination.k8s.io": "leases",
    "cert-manager.io": "certificates certificaterequests",
    "external-secrets.io": "secretstores clustersecretstores",
    "velero.io": "backups schedules restores backupstoragelocations datauploads downloadrequests",
    "postgresql.cnpg.io": "clusters backups",
    "redis.redis.opstreelabs.in": "redisclusters",
    names.API_GROUP: "novacronregions",
}
"""Resource names by API group."""

_SHORT_NAMES: Final = {
    "deploy": "deployments",
    "hpa": "horizontalpodautoscalers",
    "pdb": "poddisruptionbudgets",
    "pv": "persistentvolumes",
    "pvc": "persistentvolumeclaims",
    "quota": "resourcequotas",
    "vpa": "verticalpodautoscalers",
}
_CLUSTER_SCOPED: Final = ("nodes", "namespaces", "persistentvolumes", "clustersecretstores")
"""Resources that have no namespace."""

_OPTIONS_WITH_VALUE: Final = (
    "--context",
    "--kubecontext",
    "-n",
    "-l",
    "-o",
    "-c",
    "-p",
    "-L",
    "--field-selector",
)


@dataclass(frozen=True, kw_only=True)
class Permission:
    """One RBAC verb on one resource."""

    group: str
    resource: str
    """Includes the subresource, if any."""
    verb: str
    namespace: str
    """Empty for a cluster-scoped resource."""


@dataclass(frozen=True, kw_only=True)
class Command:
    """A command that a page tells the reader to run."""

    argv: tuple[str, ...]
    offset: int
    """The offset in the page at which the command's code block or span starts."""

    @property
    def text(self) -> str:
        return " ".join(self.argv)

    @property
    def context(self) -> str | None:
        return self._value("--context" if self.argv[0] == "kubectl" else "--kubecontext")

    def permissions(self) -> Iterator[Permission]:
        """Yield the permissions that the command needs.

        Raises KeyError for an unknown command or resource.
        """
        program, *arguments = self.argv
        arguments = arguments[: arguments.index("--")] if "--" in arguments else arguments
        args = [
            word
            for previous, word in zip(("", *arguments), arguments, strict=False)
            if not word.startswith("-") and previous not in _OPTIONS_WITH_VALUE
        ]
        yield from (_velero_permissions if program == "velero" else _kubectl_permissions)(
            args, self._value("-n") or "default"
        )

    def _value(self, option: str) -> str | None:
        return self.argv[self.argv.index(option) + 1] if option in self.argv else None


def parse_commands(page: str, programs: tuple[str, ...] = PROGRAMS) -> Iterator[Command]:
    """Yield every command of these programs in a page's shell blocks and inline code."""
    for match in re.finditer(
        r"^ *```bash\n(.*?)^ *```$|(?<!`)`([^`\n]+)`(?!`)", page, re.MULTILINE | re.DOTALL
    ):
        code = (match[1] or match[2]).replace("\\\n", " ")
        if match[1] or code.startswith(programs):
            for line in code.splitlines():
                if any(f"{program} " in line for program in programs):
                    for args in _commands(line, programs):
                        yield Command(argv=args, offset=match.start())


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


def _permission(word: str, verb: str, namespace: str, subresource: str = "") -> Permission:
    """Return the permission for `pod`, `cluster.postgresql.cnpg.io` or `deployment/novacron-api`.

    A shell variable is assumed to name a pod.
    """
    word = "pod" if word.startswith("$") else word
    name, _, group = word.partition("/")[0].partition(".")
    spellings = {name, f"{name}s", _SHORT_NAMES.get(name, "")}
    for api_group, kinds in _KINDS.items():
        for kind in kinds.split():
            if kind in spellings and group in ("", api_group):
                scope = "" if kind in _CLUSTER_SCOPED else namespace
                return Permission(group=api_group, resource=kind + subresource, verb=verb, namespace=scope)
    raise KeyError(f"{word}: add it to _KINDS in {__file__}")


def _kubectl_permissions(args: list[str], namespace: str) -> Iterator[Permission]:
    match args:
        case ["get" | "describe" | "wait", kinds, *_]:
            for kind in kinds.split(","):
                yield from (_permission(kind, verb, namespace) for verb in READ_VERBS)
        case ["logs" | "exec" as verb, *_]:
            subresource, needed = ("/log", "get") if verb == "logs" else ("/exec", "create")
            yield _permission("pods", needed, namespace, subresource)
        case ["top", kind, *_]:
            yield Permission(group="metrics.k8s.io", resource=kind, verb="list", namespace=namespace)
        case ["scale", kind, *_]:
            yield _permission(kind, "patch", namespace, "/scale")
        case ["delete" | "patch" | "create" as verb, kind, *_]:
            yield _permission(kind, verb, namespace)
        case ["apply", *_]:
            yield Permission(group="*", resource="*", verb="patch", namespace=namespace)
        case ["taint", *_]:
            yield _permission("nodes", "patch", namespace)
        case ["cnpg", "backup", *_]:
            yield _permission("backups.postgresql.cnpg.io", "create", namespace)
        case ["config", *_]:
            pass
        case _:
            raise KeyError(f"kubectl {' '.join(args)}: add its permissions to {__file__}")


def _velero_permissions(args: list[str], _: str) -> Iterator[Permission]:
    kind, verb, *_others = args
    resource, needed = {
        "get": (f"{kind}s", "list"),
        "create": (f"{kind}s", "create"),
        "unpause": (f"{kind}s", "patch"),
        "logs": ("downloadrequests", "create"),
    }[verb]
    yield _permission(f"{resource}.velero.io", needed, names.VELERO_NAMESPACE)
