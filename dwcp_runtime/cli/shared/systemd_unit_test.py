import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.shared.systemd_unit import service_command, without_unit_option

PROTECT = ["protect", "web", "127.0.0.1:1", "--insecure"]
PROTECT_ALL = ["protect", "--all", "127.0.0.1:1", "--insecure"]
DRILL = ["failover", "--drill", "--api", "http://127.0.0.1:1", "--token-file", "token"]
INJECTION = "a\nExecStartPre=/bin/false\n#"


@pytest.fixture
def dwcp(tmp_path, monkeypatch, capsys):
    """Return a function that runs `dwcp` by a relative path in a new directory.

    The function returns the exit code and the output.
    """

    def run(*arguments, directory="work", program="bin/dwcp"):
        path = tmp_path / directory / "bin/dwcp"
        path.parent.mkdir(parents=True)
        monkeypatch.chdir(path.parent.parent)
        path.touch(mode=0o755)
        Path("token").write_text("secret\n")
        monkeypatch.setattr("sys.argv", [program, *arguments])
        return main(), capsys.readouterr()

    return run


def exec_start(unit):
    (line,) = (each for each in unit.splitlines() if each.startswith("ExecStart="))
    return line.removeprefix("ExecStart=")


@pytest.mark.parametrize(
    ("command", "option"),
    [
        (PROTECT, ["--unit"]),
        (PROTECT, ["--uni"]),
        (PROTECT, ["--u", "--unit"]),
        (DRILL, ["--unit", "service"]),
        (DRILL, ["--un", "service"]),
        (DRILL, ["--uni=service"]),
    ],
)
def test_unit_runs_absolute_program_without_any_spelling_of_unit_option(dwcp, tmp_path, command, option):
    code, output = dwcp(*command, *option)
    assert code == 0
    assert shlex.split(exec_start(output.out)) == [str(tmp_path / "work/bin/dwcp"), *command]


def test_unit_runs_python_module_if_program_is_not_executable(dwcp):
    _, output = dwcp(*PROTECT, "--unit", program="token")
    assert shlex.split(exec_start(output.out))[:3] == [sys.executable, "-m", "dwcp_runtime.cli.dwcp"]


def test_positional_argument_that_looks_like_unit_option_is_kept():
    assert list(without_unit_option(["--unit", "--", "--unit"], has_value=False)) == ["--", "--unit"]


@pytest.mark.parametrize(
    ("arguments", "directory", "message"),
    [
        (["protect", INJECTION, "127.0.0.1:1", "--insecure", "--unit"], "work", "not a valid VM name"),
        ([*PROTECT_ALL, "--except", INJECTION, "--unit"], "work", "line break"),
        ([*PROTECT_ALL, "--except", "a\rb", "--unit"], "work", "line break"),
        ([*PROTECT_ALL, "--except", os.fsdecode(b"\xff"), "--unit"], "work", "invalid UTF-8"),
        ([*DRILL, "--expect", INJECTION, "--unit", "service"], "work", "line break"),
        ([*PROTECT, "--unit"], "a\nb", "line break"),
        ([*PROTECT, "--unit"], "it's", "in the path of a program"),
        ([*PROTECT, "--once", "--unit"], "work", "--unit cannot be combined with --once"),
    ],
)
def test_command_that_unit_cannot_express_is_refused(dwcp, arguments, directory, message):
    code, output = dwcp(*arguments, directory=directory)
    assert (code, output.out) == (exit_codes.BAD_INPUT, "")
    assert message in output.err


@pytest.mark.parametrize("name", ["web 1", 'a"b', "a\\b", "ä", ""])
def test_arguments_reach_program_unchanged(name):
    assert shlex.split(exec_start(service_command(["dwcp", name], "/"))) == ["dwcp", name]


def test_specifiers_and_variables_are_escaped():
    assert exec_start(service_command(["dwcp", "50%", "$HOME"], "/")) == 'dwcp "50%%" "$$HOME"'


@pytest.mark.slow
@pytest.mark.needs("systemd-analyze")
@pytest.mark.parametrize(
    ("arguments", "directory", "program", "expected"),
    [
        ([*PROTECT, "--uni"], "50% ä", "bin/dwcp", "Restart: always"),
        ([*PROTECT, "--unit"], "backslash\\", "python -m", "Restart: always"),
        (
            [*PROTECT_ALL, "--except", ";", "--except", "'$a\\", "--unit"],
            "space ",
            "bin/dwcp",
            "Type: simple",
        ),
        ([*DRILL, "--expect", "100% up", "--unit", "service"], "backslash\\", "python -m", "CPUWeight: 20"),
    ],
)
def test_systemd_accepts_printed_unit(dwcp, tmp_path, arguments, directory, program, expected):
    code, output = dwcp(*arguments, directory=directory, program=program)
    assert code == 0
    path = tmp_path / "dwcp-test.service"
    path.write_text(output.out)
    command = ["systemd-analyze", "verify", "--man=no", str(path)]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert path.name not in result.stderr
    # At this log level, systemd prints the settings as it understood them.
    debug = {**os.environ, "SYSTEMD_LOG_LEVEL": "debug"}
    settings = subprocess.run(command, capture_output=True, text=True, env=debug).stdout
    assert f"WorkingDirectory: {tmp_path / directory}\n" in settings
    assert expected in settings
    assert settings.count("Command Line:") == 1
