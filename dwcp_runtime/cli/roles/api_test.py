import errno
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, contextmanager
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from unittest.mock import Mock

import pytest

from charts_py.contract.processes.commands import CORES_VARIABLE, SIGN_ON_VARIABLE, role_arguments
from dwcp_runtime.api.auth.tokens import Role, issue_token
from dwcp_runtime.api.serving.processes import ExitReason
from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import api, runtime_exit_codes
from tests.worker import port

ROOT = Path(__file__).parents[3]
READER = issue_token("ci", Role.READER)


class ApiProcess:
    """A real API server on free ports, whose backends are all unreachable."""

    def __init__(self, process, http_port, metrics, token):
        self.process, self.port, self.metrics, self.token = process, http_port, metrics, token

    def get(self, path="/v1/region", other_port=None):
        connection = http.client.HTTPConnection("127.0.0.1", other_port or self.port, timeout=20)
        connection.request("GET", path, headers={"Authorization": f"Bearer {self.token}"})
        with connection.getresponse() as response:
            return response.status, response.read().decode()

    def is_ready(self):
        try:
            return self.get("/ready")[0] == 200
        except OSError:
            return False

    def children(self):
        pids = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
        return [int(pid) for pid in pids.split()]


@contextmanager
def running_server(tmp_path, *options):
    (tmp_path / "tokens").mkdir(exist_ok=True)
    (tmp_path / "tokens" / "ci").write_text(READER.line)
    http_port, metrics, closed_address = port(), port(), f"127.0.0.1:{port()}"
    command = [
        *(sys.executable, "-m", "dwcp_runtime.cli.runtime", *role_arguments("api")),
        *("--listen", f"127.0.0.1:{http_port}", "--metrics", f"127.0.0.1:{metrics}"),
        *(
            "--consensus",
            closed_address,
            "--agents",
            closed_address,
            "--tokens",
            str(tmp_path / "tokens"),
            *options,
        ),
    ]
    process = subprocess.Popen(command, cwd=ROOT, stderr=subprocess.PIPE, text=True)
    server = ApiProcess(process, http_port, metrics, READER.token)
    try:
        deadline = time.monotonic() + 60
        while not server.is_ready():
            assert process.poll() is None and time.monotonic() < deadline
            time.sleep(0.05)
        yield server
    finally:
        process.kill()
        process.communicate()


@pytest.mark.slow
def test_api_responds_and_reports_problems_when_all_backends_are_unreachable(tmp_path):
    with running_server(tmp_path) as server:
        status, body = server.get()
        region = json.loads(body)
        assert status == 200
        assert [problem.partition(" is unavailable: ")[2] for problem in region["problems"]] == [
            "connection refused"
        ] * 2
        assert 'http_requests_total{code="200",method="GET"} 1.0' in server.get("/metrics", server.metrics)[1]
        server.process.send_signal(signal.SIGINT)
        assert server.process.wait(20) == runtime_exit_codes.OK


@pytest.mark.slow
def test_refused_requests_are_aggregated_in_the_log_and_all_counted_in_metrics(tmp_path):
    expired = issue_token("old", Role.READER, date(2020, 1, 1))
    (tmp_path / "tokens").mkdir()
    (tmp_path / "tokens" / "old").write_text(expired.line)
    with running_server(tmp_path, "--log", "json") as server:
        server.token = expired.token
        assert [server.get()[0] for _ in range(5)] == [401] * 5
        metrics = server.get("/metrics", server.metrics)[1]
        assert 'novacron_api_refused_requests_total{reason="ended-token"} 5.0' in metrics
        assert 'novacron_api_token_end_timestamp_seconds{name="old"} 1.5779232e+09' in metrics
        server.process.send_signal(signal.SIGINT)
        log = server.process.communicate(timeout=20)[1]
    lines = [json.loads(line) for line in log.splitlines()]
    refused = [(each["name"], each["source"], each["count"]) for each in lines if "refused" in each["event"]]
    assert refused == [("old", "127.0.0.1", 1), ("old", "127.0.0.1", 4)]
    assert expired.token.rpartition(".")[2] not in log


def test_token_expires_after_requested_days_or_never(tmp_path, capsys):
    def token(*argv):
        code = runtime.run(["api", "token", *argv, "--json", "--into", str(tmp_path)])
        assert code == runtime_exit_codes.TOKEN_CREATED
        return json.loads(capsys.readouterr().out)

    before = datetime.now(UTC).date()
    issued = token("ann", "--days", "90")
    assert date.fromisoformat(issued["until"]) - before in (timedelta(days=90), timedelta(days=91))
    assert issued["line"].endswith(f" until {issued['until']}")
    assert token("ci")["until"] is None


@pytest.mark.long(seconds=12)
def test_killed_worker_is_restarted_and_its_request_counts_are_kept(tmp_path):
    with running_server(tmp_path, "--processes", "2") as server:
        first = server.children()
        assert len(first) == 2
        deadline = time.monotonic() + 60
        for _ in range(20):
            assert server.get()[0] == 200
        # A response is counted only after it has been sent.
        while not has_counted(server, 20):
            assert time.monotonic() < deadline
        os.kill(first[0], signal.SIGKILL)
        while len(server.children()) < 2 or first[0] in server.children():
            assert time.monotonic() < deadline
            time.sleep(0.05)
        for _ in range(20):
            assert server.get()[0] == 200
        while not has_counted(server, 40):
            assert time.monotonic() < deadline


def has_counted(server, responses):
    return f'code="200",method="GET"}} {responses}.0' in server.get("/metrics", server.metrics)[1]


@pytest.mark.long(seconds=15)
def test_rollout_loses_no_request(tmp_path):
    """Clients reuse their connections, and switch to the new server 1 s after the old one's SIGTERM."""
    with ExitStack() as stack:
        old, new = (
            stack.enter_context(running_server(tmp_path)),
            stack.enter_context(running_server(tmp_path)),
        )
        failures: list[str] = []
        response_counts = [0, 0]
        switched, finished = threading.Event(), threading.Event()

        def client():
            current: ApiProcess | None = None
            while not finished.is_set():
                server = new if switched.is_set() else old
                if server is not current:
                    current = server
                    connection = http.client.HTTPConnection("127.0.0.1", current.port, timeout=20)
                try:
                    connection.request(
                        "GET", "/v1/region", headers={"Authorization": f"Bearer {current.token}"}
                    )
                    with connection.getresponse() as response:
                        response.read()
                        if response.status != 200:
                            failures.append(str(response.status))
                    response_counts[current is new] += 1
                except (OSError, http.client.HTTPException) as error:
                    failures.append(repr(error))
                    return

        clients = [threading.Thread(target=client) for _ in range(8)]
        stack.callback(finished.set)
        for thread in clients:
            thread.start()
        time.sleep(0.5)
        old.process.send_signal(signal.SIGTERM)
        time.sleep(1)
        switched.set()
        assert old.process.wait(30) == runtime_exit_codes.OK
        finished.set()
        for thread in clients:
            thread.join()
        assert failures == []
        assert min(response_counts) > 0


@pytest.mark.slow
def test_second_signal_stops_server_immediately(tmp_path):
    with running_server(tmp_path) as server:
        server.process.send_signal(signal.SIGTERM)
        time.sleep(0.5)
        server.process.send_signal(signal.SIGTERM)
        assert server.process.wait(20) == runtime_exit_codes.FORCED_STOP


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (
            OSError(socket.EAI_NONAME, "Name or service not known (while attempting to bind on address ...)"),
            "name or service not known",
        ),
        (OSError(errno.EADDRNOTAVAIL, "..."), "cannot assign requested address"),
    ],
)
def test_nonlocal_listen_address_is_distinguished_from_port_in_use(error, reason, monkeypatch, capsys):
    monkeypatch.setattr("dwcp_runtime.api.serving.processes.listen_sockets", Mock(side_effect=error))
    assert runtime.run(["api", "--listen", "elsewhere:8080"]) == runtime_exit_codes.NO_PORT
    message = f"cannot listen on elsewhere:8080: {reason}; use an address of this host\n"
    assert capsys.readouterr().err.endswith(message)


@pytest.mark.parametrize(("cores", "processes"), [("0", 1), ("1", 1), ("2", 2), ("16", 4)])
def test_default_process_count_follows_requested_and_available_cores(cores, processes, monkeypatch):
    monkeypatch.setenv(CORES_VARIABLE, cores)
    monkeypatch.setattr("charts_py.contract.program.cpus.available", lambda: 4)
    assert api.default_process_count() == processes


@pytest.mark.parametrize("text", ["on", "{}", '{"proxy": "sso", "readers": "staff"}'])
def test_invalid_sign_on_setting_is_rejected_with_an_example(text, monkeypatch, capsys):
    monkeypatch.setenv(SIGN_ON_VARIABLE, text)
    free_ports = ["--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0"]
    assert runtime.run(["api", *free_ports]) == runtime_exit_codes.BAD_INPUT
    assert "for example {" in capsys.readouterr().err


def test_existing_token_file_is_not_overwritten(tmp_path, capsys):
    argv = ["api", "token", "ci", "--into", str(tmp_path)]
    assert runtime.run(argv) == runtime_exit_codes.OK
    line = (tmp_path / "ci").read_text()
    assert runtime.run(argv) == runtime_exit_codes.BAD_INPUT
    assert "ci already exists" in capsys.readouterr().err
    assert (tmp_path / "ci").read_text() == line


@pytest.mark.parametrize("argv", [["--tokens"], ["token", "ann", "--into"]])
def test_file_given_as_tokens_directory_is_rejected(argv, tmp_path, capsys, monkeypatch):
    # Without the check, the server would start with no tokens.
    monkeypatch.setattr("dwcp_runtime.api.server.run", Mock(return_value=ExitReason.STOPPED))
    (tmp_path / "ci").touch()
    free_ports = ["--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0"]
    assert runtime.run(["api", *free_ports, *argv, str(tmp_path / "ci")]) == runtime_exit_codes.BAD_INPUT
    assert f"{tmp_path / 'ci'} is a file; expected a directory" in capsys.readouterr().err


def test_token_header_file_is_private_and_is_written_only_with_its_entry(tmp_path, capsys):
    def create(name, file):
        options = ["--into", str(tmp_path / "tokens"), "--header-file", str(tmp_path / file)]
        return runtime.run(["api", "token", name, *options])

    assert create("ann", "me") == 0
    assert "novacron.ann." not in capsys.readouterr().out
    assert create("ci", "me") == create("ann", "second") == 2

    assert (tmp_path / "me").read_text().startswith("Authorization: Bearer novacron.ann.")
    assert (tmp_path / "me").stat().st_mode & 0o777 == 0o600
    assert {path.name for path in tmp_path.rglob("*")} == {"tokens", "ann", "me"}
