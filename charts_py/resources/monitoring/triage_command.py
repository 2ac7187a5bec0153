"""Build the triage command that each alert includes for the on-call engineer.

The command shows the likely cause, and needs only the permissions of the operator role. The alert text
contains it ready to paste, and the runbook has the same command.

Words such as `$POD` are shell variables. The alert text sets them, so the runbook's other commands work in
the same shell. If `$CLUSTER` is unset, `--context` takes the next word as its value, so no cluster is
contacted.
"""

from __future__ import annotations

import re
import shlex
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports

KUBECTL: Final = "kubectl --context $CLUSTER"

VARIABLE_LABELS: Final = {
    "CLAIM": "persistentvolumeclaim",
    "CONTAINER": "container",
    "NAMESPACE": "namespace",
    "NODE": "node",
    "POD": "pod",
    "SCHEDULE": "schedule",
}
"""The alert label that provides the value of each shell variable. Kubernetes validates all of these names, so
they contain no shell metacharacters. A VM name, by contrast, can contain any character.
"""

IN_NAMESPACE: Final = f"-n {names.NAMESPACE}"

REGION: Final = f"get novacronregions {IN_NAMESPACE}"
"""Shows the operator's message for each unhealthy component, often with the command that fixes it."""
LINKS: Final = f"{REGION} -o jsonpath='{{.items[*].status.links}}'"
OPERATOR_LOGS: Final = f"logs -n {names.SYSTEM_NAMESPACE} -l app={names.OPERATOR} --tail=-1"
POD: Final = "describe pod $POD -n $NAMESPACE"
CERTIFICATES: Final = f"get certificates,certificaterequests {IN_NAMESPACE} -o wide"


def get_objects(kinds: str, app: str, namespace: str = names.NAMESPACE) -> str:
    """Return the arguments that list an app's objects of these kinds, including the node of each pod."""
    return f"get {kinds} -n {namespace} -l app={app} -o wide"


def grep_logs(container: str, pattern: str, *apps: str, since: str = "") -> str:
    """Return the arguments that print the matching log lines of all pods of these apps."""
    selector = f"app={apps[0]}" if len(apps) == 1 else f"'app in ({','.join(apps)})'"
    lines = f"--since={since} --tail=-1" if since else "--tail=-1"
    grep = f"grep -E {shlex.quote(pattern)}"
    return f"logs {IN_NAMESPACE} -l {selector} -c {container} {lines} --prefix --ignore-errors | {grep}"


def query_store(path: str) -> str:
    """Return the arguments that request `path`, without a token, from inside the replica store's pod."""
    return (
        f"exec {names.DWCP_STORE}-0 {IN_NAMESPACE} -c {names.DWCP_CONTAINER} "
        f"-- curl -s localhost:{ports.DWCP_ADMIN.number}{path}"
    )


def get_velero(kinds: str, **columns: str) -> str:
    """Return the arguments that list Velero objects. `columns` maps headings to status fields."""
    fields = ",".join(f"{name}:.status.{path}" for name, path in columns.items())
    return f"get {kinds} -n {names.VELERO_NAMESPACE} -o custom-columns=NAME:.metadata.name,{fields}"


def variables(command: str) -> list[str]:
    return list(dict.fromkeys(re.findall(r"\$([A-Z]+)", command)))


def with_variables(command: str, context: str) -> str:
    """Return the command, preceded by assignments of its variables, which Prometheus fills in from labels."""
    values = {name: f"{{{{ $labels.{label} }}}}" for name, label in VARIABLE_LABELS.items()} | {
        "CLUSTER": shlex.quote(context)
    }
    return f"{' '.join(f'{name}={values[name]}' for name in variables(command))}; {command}"
