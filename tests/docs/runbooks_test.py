"""All runbooks have the same structure, and each command names its cluster and any extra permissions."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from charts_py.contract import runbooks
from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.settings.platform import Access, Backup, Bucket, Monitoring
from charts_py.resources.access import access
from charts_py.resources.monitoring import triage_command
from charts_py.resources.monitoring.alert import Alert
from charts_py.resources.monitoring.alerts import ALERTS
from tests.docs.doc_commands import Permission, parse_commands
from tests.lab import lab
from tests.repository import ROOT

RUNBOOK_DIR = ROOT / "docs" / "runbooks"
OPERATORS = "operators"
REGION = lab(
    access=Access(operators=(OPERATORS,)),
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1")),
    drill=BackupDrill(),
    monitoring=Monitoring(prometheus=True),
)


def granted() -> Iterator[tuple[str, dict[str, list[str]]]]:
    """Yield each RBAC rule that applies to operators, with its namespace, or "" for all namespaces."""
    manifests = access.manifests(REGION)
    roles = [binding for binding in manifests if "rules" in binding]
    for binding in manifests:
        if OPERATORS in [subject["name"] for subject in binding.get("subjects", ())]:
            scope = binding["metadata"].get("namespace", "")
            for role in roles:
                # A Role must be in the binding's namespace. A ClusterRole has no namespace.
                if (
                    role["metadata"]["name"] == binding["roleRef"]["name"]
                    and role["metadata"].get("namespace", scope) == scope
                ):
                    yield from ((scope, rule) for rule in role["rules"])


GRANTED = tuple(granted())


def operators_may(permission: Permission) -> bool:
    # Alerts set this variable to one of NovaCron's namespaces.
    namespace = "novacron" if permission.namespace == "$NAMESPACE" else permission.namespace
    return any(
        scope in ("", namespace)
        and permission.group in rule["apiGroups"]
        and {permission.resource, "*"} & set(rule["resources"])
        and permission.verb in rule["verbs"]
        for scope, rule in GRANTED
    )


def text_read_before(page: str, offset: int) -> str:
    """Return what a reader of the code at `offset` has read.

    That is the page's introduction, and the code's section up to the end of its paragraph.
    """
    beginning = page.partition("\n## ")[0]
    end = re.compile(r"\n\n|\n *- |\Z").search(page, offset)
    assert end
    return beginning + page[: end.start()].rpartition("\n## ")[2]


def problems(page: str) -> Iterator[str]:
    commands = list(parse_commands(page))
    if not commands:
        return
    # The alert sets the variables of the first command. The page must set all others.
    known = {
        "CLUSTER",
        "RANDOM",
        *triage_command.variables(commands[0].text),
        *re.findall(r"^ *(\w+)=", page, re.M),
        *re.findall(r"(?:Set `|for )(\w+)(?:` to| in \$)", page),
    }
    for command in commands:
        if unknown := set(triage_command.variables(command.text)) - known:
            yield f"`{command.text}`: the page does not set {', '.join(sorted(unknown))}"
        context = "$HUB" if "-n argocd" in command.text else "$CLUSTER"
        if command.argv[1:2] != ("config",) and command.context != context:
            yield f"`{command.text}` does not name its cluster: add --context {context}"
        missing = [permission for permission in command.permissions() if not operators_may(permission)]
        if missing and "breakGlass" not in text_read_before(page, command.offset):
            yield f"`{command.text}` needs {missing[0]}, which operators lack: mention breakGlass"


def runbooks_of(page: Path) -> list[str]:
    """Return each section of a shared page, or else the whole page."""
    text = page.read_text()
    return re.split(r"^#(?=# )", text, flags=re.MULTILINE) if page.name in runbooks.SHARED_PAGES else [text]


@pytest.mark.parametrize("alert", ALERTS, ids=lambda alert: alert.name)
def test_runbook_has_impact_command_urgency_and_fixes(alert: Alert) -> None:
    page = RUNBOOK_DIR / alert.runbook.partition("#")[0]
    assert "[`$CLUSTER`](../README.md#runbooks)" in page.read_text().partition("\n## ")[0]
    (text,) = [each for each in runbooks_of(page) if each.startswith(f"# {alert.name}\n")]
    _, impact, command, *_ = text.split("\n\n")
    assert re.match(r"\w", impact)
    assert command == f"```bash\n{alert.command}\n```"
    assert re.search(r"^\*\*Urgency:\*\* \w.*^- \*\*\S", text, re.MULTILINE | re.DOTALL)


@pytest.mark.parametrize("alert", ALERTS, ids=lambda alert: alert.name)
def test_operators_may_run_the_triage_command_of_each_alert(alert: Alert) -> None:
    (command,) = parse_commands(f"`{alert.command}`")
    assert [permission for permission in command.permissions() if not operators_may(permission)] == []


@pytest.mark.parametrize("page", sorted(RUNBOOK_DIR.glob("*.md")), ids=lambda page: page.stem)
def test_runbook_commands_name_their_cluster_and_any_need_for_break_glass(page: Path) -> None:
    assert [problem for runbook in runbooks_of(page) for problem in problems(runbook)] == []


def test_runbook_checker_detects_missing_break_glass_context_and_variables() -> None:
    delete = "kubectl --context $CLUSTER delete pvc a -n novacron"
    assert list(problems(f"# A\n\nThis takes `breakGlass`: `{delete}`\n")) == []
    (problem,) = problems(f"# A\n\n## B\n\nThis takes `breakGlass`.\n\n## C\n\n```bash\n{delete}\n```\n")
    assert "breakGlass" in problem
    (problem,) = problems("# A\n\n`kubectl get pods -n novacron`\n")
    assert "--context" in problem
    kubectl = "kubectl --context $CLUSTER"
    (problem,) = problems(
        f"# A\n\n`{kubectl} get pods -n novacron` `{kubectl} delete pod $POD -n novacron`\n"
    )
    assert "POD" in problem
