"""Every command in the manual that can change a cluster names its kubeconfig context."""

import re

import pytest

from tests.platform import guides
from tests.repository import ROOT, run_program

OPTIONS = {
    "cmctl": "--context",
    "flux": "--context",
    "helm": "--kube-context",
    "istioctl": "--context",
    "kubectl": "--context",
    "novacron": "--context",
    "velero": "--kubecontext",
}
READ_ONLY = re.compile(
    r"kubectl (get|describe|logs|top|wait|config|rollout status) "
    r"|kubectl create .* --dry-run=client "
    r"|helm (template|repo|registry) "
    r"|velero \w+ (get|describe|logs) "
)
# `novacron restore` takes its context from the region that it names, and never uses the current one.
NOVACRON_WRITES = re.compile(r"novacron (connect|host \S|doctor .*--probe)")
# Prose such as `kubectl create secret` names a command without its arguments.
MENTION = re.compile(r"(?!novacron)\w+( [a-z][a-z-]*){1,2}")
CODE = re.compile(r"^[ >]*```(\w*)\n(.*?)^[ >]*```$|`([^`]+)`", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(
    rf"(?:^|[|;&({{!>]|\b(?:do|if|then|else|until|while|sudo|xargs.*?) ) *"
    rf"((?:{'|'.join(OPTIONS)}) [^|;&(\n]*)",
    re.MULTILINE,
)


def commands(page):
    page = re.sub(r"^#+ `.*|\[`[a-z ]+`\]", "", page, flags=re.MULTILINE)  # names in headings and links
    for language, block, span in CODE.findall(page):
        if language in ("bash", "sh"):
            yield from COMMAND.findall(block.replace("\\\n", " "))
        elif not MENTION.fullmatch(span):
            yield from COMMAND.findall(" ".join(span.split()))


def can_change_a_cluster(command):
    if command.startswith("novacron"):
        return bool(NOVACRON_WRITES.match(command))
    return not READ_ONLY.match(command)


def problems(page):
    records_context = re.search(r"^novacron init .*--context ", page, re.MULTILINE)
    for command in commands(page):
        if records_context and command == "novacron connect":
            continue
        option = OPTIONS[command.split()[0]]
        context = re.search(rf" {option}([ =]\S+)", command.partition(" -- ")[0])
        if context is None:
            if can_change_a_cluster(command):
                yield f"`{command}` uses the current context: add {option} $CLUSTER"
        elif variable := re.fullmatch(r" \$(\w+)", context[1]):
            if not re.search(rf"`\$?{variable[1]}`", page):
                yield f"the page does not explain `{variable[1]}`"
        elif "$" in context[1]:
            # Without quotes, an unset variable leaves the option without its value, and the command fails.
            yield f"`{command}` uses the current context if the variable is unset: omit the quotes and the ="


def test_commands_that_change_a_cluster_name_their_context():
    failures = []
    for page in sorted((ROOT / "docs").rglob("*.md")):
        failures += [f"{page.relative_to(ROOT)}: {problem}" for problem in problems(page.read_text())]
    assert not failures, "\n".join(failures)


@pytest.mark.parametrize(
    "command",
    [
        "kubectl delete pod web",
        'kubectl --context "$CLUSTER" delete pod web',
        "kubectl --context=$CLUSTER delete pod web",
        "kubectl --context $OTHER delete pod web",
        "kubectl --context $CLUSTER get pod web -o json | kubectl replace -f -",
        "kubectl exec web -- tool --context one",
        "name=$(kubectl create -f backup.yaml)",
        "ls | xargs -n 1 kubectl apply -f",
        "helm --context one install novacron chart",
        "velero backup create try",
        "novacron connect",
    ],
)
def test_command_that_can_reach_the_wrong_cluster_is_reported(command):
    assert len(list(problems(f"Set `CLUSTER`, and run `{command}`."))) == 1
    assert len(list(problems(f"1. Set `CLUSTER`:\n\n   ```bash\n   {command}\n   ```\n"))) == 1


@pytest.mark.parametrize(("context", "is_deleted"), [("standby", True), ("primary", False), ("", False)])
def test_postgresql_upgrade_deletes_only_a_standby(context, is_deleted):
    kubectl = 'kubectl() { case "$2 $3" in "standby get") echo true;; *get*) ;; *) echo "$2 $3";; esac; }'
    script = guides.command("upgrade-and-rollback", "delete cluster")
    result = run_program("bash", "-c", f"{kubectl}\n{script}", STANDBY=context, CLUSTER="primary")
    assert result.stdout == ("standby patch\nstandby delete\n" if is_deleted else "")
