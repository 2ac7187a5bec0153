"""Imports take most of the time of a small `novacron synth` or `diff`, so each loads only what it uses."""

import sys

import pytest

from tests.repository import Repository, git, program_output

PROGRAM = """
import sys
from charts_py.cli import main

assert main(sys.argv[1:]) == 0
print(*sys.modules)
"""

UNUSED_BY_BOTH = {"asyncio", "charts_py.renderers.helm", "dwcp_runtime", "http.client", "multiprocessing"}
UNUSED_BY_SYNTH = {"cdk8s_plus_35", "charts_py.inputs.redactor", "charts_py.review.model", "typeguard"}
UNUSED_BY_DIFF = {
    "charts_py.contract.region",
    "charts_py.resources.argocd.applications",
    "charts_py.validation.checks.registry",
    "jsii",
    "jsonschema_rs",
}


@pytest.mark.parametrize(
    ("program", "unused"),
    [
        ("import charts_py.synth.synthesis, charts_py.argocd_repository.synth_warnings", UNUSED_BY_SYNTH),
        (
            "import charts_py.commands.diff_generated, charts_py.review.rule_registry as registry\n"
            "registry.load_rule_modules()",
            UNUSED_BY_DIFF,
        ),
    ],
    ids=["synth", "diff"],
)
def test_main_modules_of_a_command_do_not_import_unused_modules(program, unused):
    modules = program_output(sys.executable, "-c", f"{program}\nimport sys\nprint(*sys.modules)").split()
    assert not set(modules) & (UNUSED_BY_BOTH | unused)


def run(repository, *argv):
    """Return the last line of a command's output, and the modules that it has loaded."""
    *_, summary, modules = program_output(
        sys.executable, "-c", PROGRAM, *argv, cwd=repository.root
    ).splitlines()
    return summary, set(modules.split())


@pytest.mark.slow
def test_synth_and_diff_of_a_small_edit_do_not_load_unused_modules(tmp_path):
    repository = Repository.copy(tmp_path)
    git(tmp_path, "init", "--quiet")
    git(tmp_path, "add", "--all")
    git(tmp_path, "commit", "--quiet", "--message", "before")
    repository.change("fleet/production.yaml", "minReplicas: 20", "minReplicas: 21")

    summary, modules = run(repository, "synth")
    assert "updated" in summary
    assert not modules & (UNUSED_BY_BOTH | UNUSED_BY_SYNTH)

    summary, modules = run(repository, "diff", "HEAD")
    assert "patched in place" in summary
    assert not modules & (UNUSED_BY_BOTH | UNUSED_BY_DIFF)
