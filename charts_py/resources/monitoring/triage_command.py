"""The first command for whoever an alert has woken: it tells most of what is wrong, and needs no more than an
operator may do.

The alert's text has it ready to be pasted, and its page has the same. Words such as `$POD` are variables of
the shell. The text sets them, so the other commands of the page work in that shell, too. Where `$CLUSTER` is
not set, `--context` takes the next word for its value, and no cluster is asked.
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
"""By variable, the alert's label that has its value. Each is a name that Kubernetes has checked, so the shell
finds no sign of its own in it. A virtual machine's may have any."""

IN_NAMESPACE: Final = f"-n {names.NAMESPACE}"

REGION: Final = f"get novacronregions {IN_NAMESPACE}"
"""The operator's words on each part that isn't well, often with the command that mends it."""
LINKS: Final = f"{REGION} -o jsonpath='{{.items[*].status.links}}'"
POD: Final = "describe pod $POD -n $NAMESPACE"
CERTIFICATES: Final = f"get certificates,certificaterequests {IN_NAMESPACE} -o wide"


def get_objects(kinds: str, app: str, namespace: str = names.NAMESPACE) -> str:
    """An app's objects of these kinds, pods with their nodes."""
    return f"get {kinds} -n {namespace} -l app={app} -o wide"


def grep_logs(container: str, pattern: str, *apps: str, since: str = "") -> str:
    """The lines of all pods of these apps that match."""
    selector = f"app={apps[0]}" if len(apps) == 1 else f"'app in ({','.join(apps)})'"
    lines = f"--since={since} --tail=-1" if since else "--tail=-1"
    grep = f"grep -E {shlex.quote(pattern)}"
    return f"logs {IN_NAMESPACE} -l {selector} -c {container} {lines} --prefix --ignore-errors | {grep}"


def query_store(path: str) -> str:
    """What the region's store tells everybody who is in its pod."""
    return (
        f"exec {names.DWCP_STORE}-0 {IN_NAMESPACE} -c {names.DWCP_CONTAINER} "
        f"-- curl -s localhost:{ports.DWCP_ADMIN.number}{path}"
    )


def get_velero(kinds: str, **columns: str) -> str:
    """Velero's objects, with these fields of their status."""
    fields = ",".join(f"{name}:.status.{path}" for name, path in columns.items())
    return f"get {kinds} -n {names.VELERO_NAMESPACE} -o custom-columns=NAME:.metadata.name,{fields}"


def variables(command: str) -> list[str]:
    return list(dict.fromkeys(re.findall(r"\$([A-Z]+)", command)))


def with_variables(command: str, cluster: str) -> str:
    """The command after its variables, which Prometheus fills in."""
    values = {name: f"{{{{ $labels.{label} }}}}" for name, label in VARIABLE_LABELS.items()} | {
        "CLUSTER": cluster
    }
    return f"{' '.join(f'{name}={values[name]}' for name in variables(command))}; {command}"
