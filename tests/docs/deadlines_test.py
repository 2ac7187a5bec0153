"""Every kubectl command in the manual that can wait indefinitely has a deadline."""

import re

import pytest

from tests.docs.doc_commands import parse_commands
from tests.repository import ROOT

# Without --timeout, `kubectl delete` waits a week for finalizers, and `kubectl rollout status` has no limit.
WAITS = re.compile(r" (delete|drain|rollout status) ")
HAS_DEADLINE = re.compile(r" (--timeout=\d+[smh]|--wait=false)")
# These objects have neither a grace period nor a finalizer.
RETURNS_AT_ONCE = re.compile(r" delete .*\b(secret|configmap|lease)[ /]")


def unbounded_waits(page):
    # Prose that only names a command has no context.
    commands = [command.text for command in parse_commands(page, ("kubectl",)) if command.context]
    return [
        command
        for command in commands
        if WAITS.search(command) and not HAS_DEADLINE.search(command) and not RETURNS_AT_ONCE.search(command)
    ]


def test_commands_that_wait_have_a_deadline():
    failures = [
        f"{page.relative_to(ROOT)}: add --timeout to `{command}`"
        for page in sorted((ROOT / "docs").rglob("*.md"))
        for command in unbounded_waits(page.read_text())
    ]
    assert not failures, "\n".join(failures)


@pytest.mark.parametrize(
    "command",
    [
        "kubectl --context $CLUSTER delete pod web",
        "kubectl --context $CLUSTER -n shop delete service web",
        "kubectl --context $CLUSTER rollout status deployment web",
    ],
)
def test_wait_without_a_deadline_is_reported(command):
    assert unbounded_waits(f"Run `{command}`.") == [command]
    assert unbounded_waits(f"Run `{command} --timeout=5m`.") == []
