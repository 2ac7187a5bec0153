"""Invalid input is rejected with a message and an exit code, before anything starts or connects."""

import shlex
import socket

import pytest

from charts_py.contract.processes import commands
from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.dwcp import main
from dwcp_runtime.cli.roles import runtime_exit_codes
from dwcp_runtime.cli.shared import exit_codes


@pytest.fixture
def working_dir(tmp_path, monkeypatch):
    """Change to a directory that contains each kind of file that the test commands refer to."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "circle").symlink_to("circle")
    (tmp_path / "file").touch()
    (tmp_path / "token").write_text("two words\n")
    (tmp_path / "sound.yaml").write_text("environment: lab\nregion: lab-1\n")
    return tmp_path


PROTECT = "protect --insecure --state state --qmp qmp"
RECEIVE = "receive --insecure --listen 127.0.0.1:0"


@pytest.mark.parametrize(
    ("command", "message"),
    [
        (f"{RECEIVE} . --min-age-hours -1", "--min-age-hours: expected 0 to"),
        (f"{RECEIVE} . --quota a=500", "a size of at least 1Mi"),
        (f"{RECEIVE} . --quota b=1Gi", "not an allowed sender"),
        ("get --insecure 127.0.0.1:1 x", "has no file name"),
        ("get --insecure 127.0.0.1:1/ x", "has no file name"),
        ("get --insecure 127.0.0.1:1/disk.img missing/disk.img", "missing is not a directory; create it"),
        ("get --insecure 127.0.0.1:1/disk.img missing/", "missing is not a directory; create it"),
        ("get --insecure 127.0.0.1:1/disk.img /dev/null", "not a regular file"),
        ("get --insecure 127.0.0.1:1/disk.img /proc/x", "cannot write to /proc"),
        ("get --insecure 127.0.0.1:1/disk.img circle", "circle"),
        ("get --insecure 127.0.0.1:1/x - --json", "both write to standard output"),
        ("get --insecure example.com/disk.img x", "--insecure requires a loopback address"),
        ("send --insecure - other 127.0.0.1:1/x", "for a file with that name, use ./-"),
        ("send --insecure - 127.0.0.1:1/", "needs a name"),
        ("send --insecure file 127.0.0.1:1", "has no file name"),
        ("send --insecure x 127.0.0.1:1/x --command ls", "require - as PATH"),
        ("send --insecure x 127.0.0.1:1/x --size 3", "require - as PATH"),
        ("send --insecure . 127.0.0.1:1/x --baseline old", "--baseline applies only to a single file"),
        ("send file 127.0.0.1:9/ --tls nowhere", "nowhere/tls.crt cannot be used"),
        ("send file 127.0.0.1:9/ --peer a --insecure", "--peer refers to a certificate"),
        ("send file 127.0.0.1:9/ --peer a --force-insecure", "--peer refers to a certificate"),
        ("receive . --allow a --tls nowhere", "The --tls directory must contain"),
        ("receive there --allow a --insecure", "--allow refers to a certificate"),
        ("receive there --allow a --force-insecure", "--allow refers to a certificate"),
        (f"{RECEIVE} file", "cannot write to file: "),
        (f"{RECEIVE} file/new", "cannot write to file/new: "),
        (f"{RECEIVE} /proc", "cannot write to /proc: "),
        (f"{RECEIVE} . --keep-daily -1", "-1 for --keep-daily: expected 0 or more"),
        (f"{PROTECT} web-1 there/x", "'there/x' is not a valid receiver"),
        (f"{PROTECT} web-1 example.com", "--insecure requires a loopback address"),
        (f"{PROTECT} a/b 127.0.0.1", "is not a valid VM name"),
        (f"{PROTECT} web-1 127.0.0.1 --every 0", "'0' for --every: expected a duration from 1s"),
        (f"{PROTECT} web-1 127.0.0.1 --every often", "invalid value 'often' for --every"),
        (f"{PROTECT} web-1 127.0.0.1 --keep 0", "'0' for --keep: expected a number of at least 1"),
        (f"{PROTECT} web-1 127.0.0.1 --state /proc/x", "cannot write to /proc/x"),
        ("drill web-1 --from nowhere", "--from nowhere is not a directory"),
        ("drill web-1 --from . --token-file token", "--token-file can be used only with --api"),
        ("drill web-1 --from . --expect ''", "--expect is empty"),
        ("drill web-1 --from . --within soon", "invalid value 'soon' for --within"),
        ("drill web-1 --api api.example", "'api.example' for --api: expected a URL"),
        ("drill web-1 --api http://api.example --token-file token", "would send the token unencrypted"),
        ("drill web-1 --api https://api.example", "--api requires --token-file"),
        ("drill web-1 --api https://api.example --token-file none", "none: No such file"),
        ("drill web-1 --api https://api.example --token-file token", "token does not contain a token"),
    ],
)
def test_invalid_dwcp_command_exits_with_bad_input_and_creates_no_files(
    working_dir, capsys, command, message
):
    before = set(working_dir.iterdir())
    assert main(shlex.split(command)) == exit_codes.BAD_INPUT
    stderr = capsys.readouterr().err
    assert stderr.startswith("dwcp: ") and message in stderr and "Errno" not in stderr
    assert set(working_dir.iterdir()) == before


CONSENSUS = "consensus --name lab-0 --peers lab-{i}=127.0.0.{i+1}"
OPERATOR = "operator --server http://127.0.0.1:1 --region lab-1 --listen 127.0.0.1 --health-port 0"


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("", "ROLE"),
        ("netwrk", "invalid choice"),
        ("network --conf x", "unrecognized arguments"),
        ("network --grace -1", "expected a duration from 0s to 1d"),
        ("network --config none.yaml", "none.yaml: cannot be read"),
        ("network --listen 8888", "expected HOST:PORT"),
        ("network --insecure --listen *:1", "--force-insecure"),
        ("network --config sound.yaml --tls nowhere", "tls.crt cannot be used"),
        ("network --config sound.yaml --insecure --token-file none", "none: cannot be read"),
        ("api --consensus *:9090", "expected HOST:PORT"),
        ("api --processes 0", "expected a number from 1 to 256"),
        ("api token 'A b'", "allowed: up to 63 lowercase letters"),
        ("api token ci --role root", "invalid choice"),
        ("operator --environment lab --region lab-1 --name o-0", "pass --server URL and --account DIR"),
        (f"{OPERATOR} --name o-0", "--environment is required; pass it or set NOVACRON_"),
        (f"{OPERATOR} --environment lab", "--name is required; pass it or set POD_NAME"),
        ("operator --metrics-port 70000", "'70000': expected a port from 1 to 65535"),
        ("consensus", "pass --name or set POD_NAME"),
        ("consensus --name lab-0", "pass --peers PATTERN"),
        ("consensus --name lab --peers lab-{i}=127.0.0.{i+1}", "has no ordinal"),
        ("consensus --name lab-0 --peers lab-{i}=127.0.0.1", "to both lab-0 and lab-1"),
        ("consensus --insecure --name lab-0 --peers lab-{i}=10.0.0.{i+1}", "--force-insecure"),
        (f"{CONSENSUS} --insecure --tools nowhere", "etcd was not found in nowhere"),
        (f"{CONSENSUS} --tls nowhere", "tls.crt cannot be used"),
        ("consensus --peer=x", "unrecognized arguments"),
        ("consensus snapsho", "invalid choice"),
        (CONSENSUS.replace("s ", "s recover --insecure --execute none.json ", 1), "cannot read none.json"),
        (
            CONSENSUS.replace("s ", "s recover --insecure --execute sound.yaml ", 1),
            "not a valid recovery plan",
        ),
        ("consensus save", "pass --peers PATTERN or set POD_NAMESPACE"),
        ("consensus status --agent 127.0.0.1:1", "expected http://HOST:PORT"),
        # This is what happens in a container whose volumes are missing.
        (shlex.join(commands.role_arguments("network")), "--config FILE or set NOVACRON_CONFIG"),
    ],
)
@pytest.mark.usefixtures("working_dir")
def test_invalid_runtime_command_exits_with_bad_input_and_no_traceback(capsys, command, message):
    assert runtime.run(shlex.split(command)) == runtime_exit_codes.BAD_INPUT
    stderr = capsys.readouterr().err
    assert message in stderr and "Traceback" not in stderr


@pytest.mark.parametrize(
    ("command", "message"),
    [
        (
            "api --tokens . --processes 1 --listen {}",
            "cannot listen on {}: address already in use; use another",
        ),
        (
            "api --tokens . --processes 2 --listen {}",
            "cannot listen on {}: address already in use; use another",
        ),
        (
            "network --config sound.yaml --data . --insecure --admin {}",
            "address already in use; use another",
        ),
        (f"{OPERATOR} --environment lab --name o-0 --metrics-port {{port}}", "address already in use"),
    ],
)
@pytest.mark.usefixtures("working_dir")
def test_port_in_use_exits_with_no_port_code(capsys, command, message):
    with socket.create_server(("127.0.0.1", 0), reuse_port=True) as occupied:
        port = occupied.getsockname()[1]
        address = f"127.0.0.1:{port}"
        assert runtime.run(command.format(address, port=port).split()) == runtime_exit_codes.NO_PORT
    (line,) = capsys.readouterr().err.splitlines()
    assert message.format(address) in line
