"""In unusual circumstances, `novacron` still reports errors cleanly and returns an accurate exit code."""

import inspect
import json
import re
import shlex
import signal
import sys
import tomllib

import pytest
from packaging.requirements import Requirement

from charts_py import cli
from charts_py.commands import exit_codes
from tests.repository import NOVACRON, ROOT, Repository, run_program


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    return Repository.copy(tmp_path_factory.mktemp("repository"))


def shell(repository, line, **environment):
    """Run a line of `sh` in which `$novacron` is the command."""
    return run_program(
        "sh", "-c", line.replace("$novacron", shlex.join(NOVACRON)), cwd=repository.root, **environment
    )


@pytest.mark.slow
@pytest.mark.parametrize("argv", ["rules", "rules --json", "doctor", "explain example", "synth --check"])
def test_unwritable_stdout_is_reported_with_its_own_exit_code(repository, argv):
    result = shell(repository, f"$novacron {argv} > /dev/full")

    assert result.returncode == exit_codes.OUTPUT_LOST
    assert result.stderr.endswith("novacron: cannot write the output: No space left on device\n")
    assert "Traceback" not in result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("redirection", ["2>/dev/full", ">&-", "<&- >&- 2>&-"])
def test_synth_succeeds_with_closed_or_full_standard_streams(repository, redirection):
    assert shell(repository, f"$novacron synth {redirection}").returncode == 0


@pytest.mark.slow
def test_synth_completes_after_its_output_pipe_is_closed(repository, tmp_path):
    fresh = Repository.copy(tmp_path, with_generated=False)
    result = shell(fresh, "{ $novacron synth 2>&1; echo $? > code; } | head -1")

    assert result.stdout == "build and validate (5 regions and the Argo CD files)\n"
    assert (fresh.root / "code").read_text() == "0\n"
    assert fresh.generated_files() == repository.generated_files()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argv", "code"),
    [
        (("synth", "--json", "--bogus"), exit_codes.BAD_INPUT),
        (("synth", "--json", "--root", "/nowhere"), exit_codes.BAD_INPUT),
        (("explain", "--json", "production.regions.nowhere"), exit_codes.BAD_INPUT),
        (("explain", "--json", "--root", "/nowhere", "production"), exit_codes.BAD_INPUT),
        (("explain", "--json"), exit_codes.BAD_INPUT),
        (("explain", "--json", "production"), exit_codes.OK),
        (("rules", "--json"), exit_codes.OK),
        (("synth", "--json", "--check"), exit_codes.OK),
    ],
)
def test_json_option_prints_json_for_every_outcome(repository, argv, code):
    result = repository.novacron(*argv)

    assert result.returncode == code
    assert json.loads(result.stdout)
    assert result.stderr == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    "environment",
    [
        {"JSII_NODE": "/bin/false"},
        {"JSII_NODE": "/bin/true"},
        {"JSII_NODE": __file__},
        {"JSII_NODE": "no-such-node"},
        {"NODE_OPTIONS": "--no-such-option"},
        {"NODE_OPTIONS": "--require /nowhere.js"},
        {"TMPDIR": "/nowhere"},
    ],
    ids=str,
)
def test_broken_nodejs_is_reported_as_a_missing_tool(repository, environment):
    result = repository.novacron("synth", "--json", **environment)

    assert (result.returncode, result.stderr) == (exit_codes.MISSING_TOOL, "")
    assert any(word in json.loads(result.stdout)["error"] for word in (*environment.values(), *environment))


@pytest.mark.slow
def test_doctor_checks_only_declared_runtime_dependencies(repository):
    checks = json.loads(repository.novacron("doctor", "--json").stdout)
    reported = {check["name"] for check in checks if "reinstall novacron" in check["advice"]}
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]

    assert reported
    assert reported <= {Requirement(each).name for each in dependencies}


@pytest.mark.slow
def test_doctor_accepts_the_locked_dependencies(repository):
    result = repository.novacron("doctor")

    assert result.returncode == exit_codes.OK, result.stdout


@pytest.mark.slow
def test_doctor_rejects_a_jsii_node_that_is_not_nodejs(repository):
    result = repository.novacron("doctor", "--json", JSII_NODE="/bin/echo")

    assert result.returncode == exit_codes.MISSING_TOOL
    (node,) = [check for check in json.loads(result.stdout) if check["name"] == "node"]
    assert "unset JSII_NODE" in node["advice"]


def test_file_system_error_is_reported_without_a_traceback(tmp_path):
    repository = Repository.copy(tmp_path, with_generated=False)
    (tmp_path / ".novacron/lock").mkdir(parents=True)
    result = repository.novacron("synth")

    assert result.returncode == exit_codes.BAD_INPUT
    assert "Traceback" not in result.stderr
    assert ".novacron/lock" in result.stderr


@pytest.mark.slow
def test_internal_error_has_its_own_exit_code_and_a_traceback(repository):
    program = (
        "from charts_py import cli\n"
        "from charts_py.commands import rules\n"
        "rules.RULE_DOCS = {1j: 2}\n"
        "raise SystemExit(cli.main(['rules', '--json']))"
    )
    result = shell(repository, '"$python" -c "$program"', python=sys.executable, program=program)

    assert result.returncode == exit_codes.INTERNAL_ERROR
    assert "TypeError" in json.loads(result.stdout)["error"]
    assert "Traceback" in result.stderr


def test_python_without_docstrings_is_refused_with_a_message(repository):
    result = repository.novacron("synth", PYTHONOPTIMIZE="2")

    assert result.returncode == exit_codes.BAD_INPUT
    assert "cannot run with python -OO" in result.stderr


@pytest.mark.slow
def test_sigterm_removes_temporary_files(repository, tmp_path):
    run = repository.start_novacron("synth", TMPDIR=str(tmp_path))
    assert run.stderr is not None
    run.stderr.readline()
    run.send_signal(signal.SIGTERM)
    _, err = run.communicate()

    assert run.returncode == exit_codes.TERMINATED
    assert "run the command again" in err
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("command", cli.COMMANDS)
def test_help_lists_exit_code_1_only_for_a_command_that_can_return_it(command, capsys):
    with pytest.raises(SystemExit):
        cli.build_parser([command]).parse_args([command, "--help"])
    listed = re.findall(r"^  (\d+)  ", capsys.readouterr().out, re.MULTILINE)
    source = inspect.getsource(sys.modules[f"charts_py.commands.{command.replace('-', '_')}"])
    can_fail = "exit_codes.CHECK_FAILED" in source or "synth_output.exit_code(" in source
    assert listed == ["0", *["1"] * can_fail, "2", *["3"] * (command == "doctor")]


@pytest.mark.slow
def test_mistyped_command_suggests_the_closest_one(repository):
    result = repository.novacron("sync")
    assert result.returncode == exit_codes.BAD_INPUT
    assert result.stderr.endswith("invalid choice: 'sync'; did you mean synth?\n")
