"""Runbooks are read at night. All have one form, say in which cluster, and whose rights a step takes."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.settings.platform import Access, Backup, Bucket, Monitoring
from charts_py.resources.access import access
from charts_py.resources.monitoring import triage_command
from charts_py.resources.monitoring.alert import Alert
from charts_py.resources.monitoring.alerts import ALERTS
from tests.doc_commands import Right, typed
from tests.lab import lab
from tests.repository import ROOT

FOLDER = ROOT / "docs" / "runbooks"
OPERATORS = "operators"
REGION = lab(
    access=Access(operators=(OPERATORS,)),
    backup=Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1")),
    drill=BackupDrill(),
    monitoring=Monitoring(prometheus=True),
)


def granted() -> Iterator[tuple[str, dict[str, list[str]]]]:
    """Each rule that holds for operators, and the namespace in which it does; "" for all."""
    made = access.manifests(REGION)
    roles = [each for each in made if "rules" in each]
    for each in made:
        if OPERATORS in [subject["name"] for subject in each.get("subjects", ())]:
            where = each["metadata"].get("namespace", "")
            for role in roles:
                # A Role is of the binding's namespace, and a ClusterRole of none.
                if (
                    role["metadata"]["name"] == each["roleRef"]["name"]
                    and role["metadata"].get("namespace", where) == where
                ):
                    yield from ((where, rule) for rule in role["rules"])


GRANTED = tuple(granted())


def may(right: Right) -> bool:
    # Alerts fill in one of ours.
    namespace = "novacron" if right.namespace == "$NAMESPACE" else right.namespace
    return any(
        where in ("", namespace)
        and right.group in rule["apiGroups"]
        and {right.resource, "*"} & set(rule["resources"])
        and right.verb in rule["verbs"]
        for where, rule in GRANTED
    )


def said_before(page: str, place: int) -> str:
    """What a reader of the code there has read: the page's beginning, and its section up to the end of that
    paragraph."""
    beginning = page.partition("\n## ")[0]
    end = re.compile(r"\n\n|\n *- |\Z").search(page, place)
    assert end
    return beginning + page[: end.start()].rpartition("\n## ")[2]


def problems(page: str) -> Iterator[str]:
    commands = list(typed(page))
    # The alert's text sets those of the first command, and the page others.
    known = {
        "CLUSTER",
        "RANDOM",
        *triage_command.variables(commands[0].text),
        *re.findall(r"^ *(\w+)=", page, re.M),
    }
    for command in commands:
        if unknown := set(triage_command.variables(command.text)) - known:
            yield f"`{command.text}`: nobody has set {', '.join(sorted(unknown))}"
        if command.words[1:2] != ("config",) and command.context != "$CLUSTER":
            yield f"`{command.text}` doesn't say in which cluster: --context $CLUSTER"
        lacking = [right for right in command.rights() if not may(right)]
        if lacking and "breakGlass" not in said_before(page, command.place):
            yield f"`{command.text}` needs {lacking[0]}, which operators lack: say that it takes breakGlass"


@pytest.mark.parametrize("alert", ALERTS, ids=lambda alert: alert.name)
def test_runbook_has_impact_urgency_diagnosis_fixes_and_resolution(alert: Alert) -> None:
    text = (FOLDER / alert.runbook).read_text()
    begin = (
        rf"# {alert.name}\n\n\w(?:(?!\n#).)+\n\n## Diagnosis\n\n```bash\n{re.escape(alert.command)}\n```\n\n"
    )
    variables = r"The command in the alert sets \[`\$CLUSTER`\]\(\.\./README\.md#runbooks\)[^\n]*\n\n"
    assert re.match(begin + variables + r"\w(?:(?!\n#).)+\n\n## Causes and fixes\n\n\S", text, re.DOTALL)
    assert re.findall(r"^## (.+)", text, re.MULTILINE) == ["Diagnosis", "Causes and fixes", "Resolution"]
    assert re.search(r"^\*\*Urgency:\*\* \w", text.partition("\n## ")[0], re.MULTILINE)
    assert re.search(r"^## Resolution\n\n\w.+", text, re.MULTILINE)


@pytest.mark.parametrize("alert", ALERTS, ids=lambda alert: alert.name)
def test_an_operator_may_type_the_first_command(alert: Alert) -> None:
    (command,) = typed(f"`{alert.command}`")
    assert [right for right in command.rights() if not may(right)] == []


@pytest.mark.parametrize("page", sorted(FOLDER.glob("*.md")), ids=lambda page: page.stem)
def test_every_command_names_its_cluster_and_what_operators_may_not_do_is_said(page: Path) -> None:
    assert list(problems(page.read_text())) == []


def test_what_a_page_keeps_silent_about_is_found() -> None:
    delete = "kubectl --context $CLUSTER delete pvc a -n novacron"
    assert list(problems(f"# A\n\nThis takes `breakGlass`: `{delete}`\n")) == []
    (found,) = problems(f"# A\n\n## B\n\nThis takes `breakGlass`.\n\n## C\n\n```bash\n{delete}\n```\n")
    assert "breakGlass" in found
    (found,) = problems("# A\n\n`kubectl get pods -n novacron`\n")
    assert "--context" in found
    kubectl = "kubectl --context $CLUSTER"
    (found,) = problems(f"# A\n\n`{kubectl} get pods -n novacron` `{kubectl} delete pod $POD -n novacron`\n")
    assert "POD" in found
