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

from charts_py.contract.processes.commands import CORES_VARIABLE, SIGN_ON_VARIABLE, arguments
from dwcp_runtime.api.auth.tokens import Role, make
from dwcp_runtime.api.serving.processes import Ending
from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import api, runtime_exit_codes
from tests.worker import port

ROOT = Path(__file__).parents[2]
READER = make("ci", Role.READER)


class Server:
    """A real server on free ports, whose parts are not there."""

    def __init__(self, process, number, metrics, token):
        self.process, self.port, self.metrics, self.token = process, number, metrics, token

    def get(self, path="/v1/region", number=None):
        connection = http.client.HTTPConnection("127.0.0.1", number or self.port, timeout=20)
        connection.request("GET", path, headers={"Authorization": f"Bearer {self.token}"})
        with connection.getresponse() as answer:
            return answer.status, answer.read().decode()

    def is_ready(self):
        try:
            return self.get("/ready")[0] == 200
        except OSError:
            return False

    def children(self):
        listed = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
        return [int(number) for number in listed.split()]


@contextmanager
def started(tmp_path, *words):
    (tmp_path / "tokens").mkdir(exist_ok=True)
    (tmp_path / "tokens" / "ci").write_text(READER.line)
    number, metrics, nobody = port(), port(), f"127.0.0.1:{port()}"
    command = [
        *(sys.executable, "-m", "dwcp_runtime.cli.runtime", *arguments("api")),
        *("--listen", f"127.0.0.1:{number}", "--metrics", f"127.0.0.1:{metrics}"),
        *("--consensus", nobody, "--agents", nobody, "--tokens", str(tmp_path / "tokens"), *words),
    ]
    process = subprocess.Popen(command, cwd=ROOT, stderr=subprocess.PIPE, text=True)
    server = Server(process, number, metrics, READER.token)
    try:
        until = time.monotonic() + 60
        while not server.is_ready():
            assert process.poll() is None and time.monotonic() < until
            time.sleep(0.05)
        yield server
    finally:
        process.kill()
        process.communicate()


@pytest.mark.slow
def test_a_region_whose_parts_are_all_away_still_answers_and_says_so(tmp_path):
    with started(tmp_path) as server:
        status, body = server.get()
        told = json.loads(body)
        assert status == 200
        assert [problem.partition(" is unavailable: ")[2] for problem in told["problems"]] == [
            "connection refused"
        ] * 2
        assert 'http_requests_total{code="200",method="GET"} 1.0' in server.get("/metrics", server.metrics)[1]
        server.process.send_signal(signal.SIGINT)
        assert server.process.wait(20) == runtime_exit_codes.OK


@pytest.mark.slow
def test_who_is_refused_is_in_the_log_once_and_in_the_metrics_each_time(tmp_path):
    ended = make("old", Role.READER, date(2020, 1, 1))
    (tmp_path / "tokens").mkdir()
    (tmp_path / "tokens" / "old").write_text(ended.line)
    with started(tmp_path, "--log", "json") as server:
        server.token = ended.token
        assert [server.get()[0] for _ in range(5)] == [401] * 5
        told = server.get("/metrics", server.metrics)[1]
        assert 'novacron_api_refused_requests_total{reason="ended-token"} 5.0' in told
        assert 'novacron_api_token_end_timestamp_seconds{name="old"} 1.5779232e+09' in told
        server.process.send_signal(signal.SIGINT)
        log = server.process.communicate(timeout=20)[1]
    lines = [json.loads(line) for line in log.splitlines()]
    refused = [(each["name"], each["source"], each["count"]) for each in lines if "refused" in each["event"]]
    assert refused == [("old", "127.0.0.1", 1), ("old", "127.0.0.1", 4)]
    assert ended.token.rpartition(".")[2] not in log


def test_a_token_has_the_days_that_were_asked_for(tmp_path, capsys):
    def token(*words):
        code = runtime.run(["api", "token", *words, "--json", "--into", str(tmp_path)])
        assert code == runtime_exit_codes.MADE
        return json.loads(capsys.readouterr().out)

    before = datetime.now(UTC).date()
    made = token("ann", "--days", "90")
    assert date.fromisoformat(made["until"]) - before in (timedelta(days=90), timedelta(days=91))
    assert made["line"].endswith(f" until {made['until']}")
    assert token("ci")["until"] is None


@pytest.mark.long(seconds=12)
def test_a_process_that_is_killed_is_started_anew_and_its_counts_stay(tmp_path):
    with started(tmp_path, "--processes", "2") as server:
        first = server.children()
        assert len(first) == 2
        until = time.monotonic() + 60
        for _ in range(20):
            assert server.get()[0] == 200
        # An answer is counted after it has left.
        while not counted(server, 20):
            assert time.monotonic() < until
        os.kill(first[0], signal.SIGKILL)
        while len(server.children()) < 2 or first[0] in server.children():
            assert time.monotonic() < until
            time.sleep(0.05)
        for _ in range(20):
            assert server.get()[0] == 200
        while not counted(server, 40):
            assert time.monotonic() < until


def counted(server, answers):
    return f'code="200",method="GET"}} {answers}.0' in server.get("/metrics", server.metrics)[1]


@pytest.mark.long(seconds=15)
def test_a_roll_out_loses_no_request(tmp_path):
    """Clients keep their connections, and go to the new server a second after the old one began to end."""
    with ExitStack() as both:
        old, new = both.enter_context(started(tmp_path)), both.enter_context(started(tmp_path))
        failures: list[str] = []
        answered = [0, 0]
        moved, over = threading.Event(), threading.Event()

        def client():
            here: Server | None = None
            while not over.is_set():
                server = new if moved.is_set() else old
                if server is not here:
                    here = server
                    connection = http.client.HTTPConnection("127.0.0.1", here.port, timeout=20)
                try:
                    connection.request("GET", "/v1/region", headers={"Authorization": f"Bearer {here.token}"})
                    with connection.getresponse() as answer:
                        answer.read()
                        if answer.status != 200:
                            failures.append(str(answer.status))
                    answered[here is new] += 1
                except (OSError, http.client.HTTPException) as error:
                    failures.append(repr(error))
                    return

        clients = [threading.Thread(target=client) for _ in range(8)]
        both.callback(over.set)
        for each in clients:
            each.start()
        time.sleep(0.5)
        old.process.send_signal(signal.SIGTERM)
        time.sleep(1)
        moved.set()
        assert old.process.wait(30) == runtime_exit_codes.OK
        over.set()
        for each in clients:
            each.join()
        assert failures == []
        assert min(answered) > 0


@pytest.mark.slow
def test_a_second_signal_ends_it_at_once(tmp_path):
    with started(tmp_path) as server:
        server.process.send_signal(signal.SIGTERM)
        time.sleep(0.5)
        server.process.send_signal(signal.SIGTERM)
        assert server.process.wait(20) == runtime_exit_codes.DROPPED


@pytest.mark.parametrize(
    ("error", "said"),
    [
        (
            OSError(socket.EAI_NONAME, "Name or service not known (while attempting to bind on address ...)"),
            "name or service not known",
        ),
        (OSError(errno.EADDRNOTAVAIL, "..."), "cannot assign requested address"),
    ],
)
def test_an_address_of_another_machine_is_told_from_a_port_in_use(error, said, monkeypatch, capsys):
    monkeypatch.setattr("dwcp_runtime.api.serving.processes.listening", Mock(side_effect=error))
    assert runtime.run(["api", "--listen", "elsewhere:8080"]) == runtime_exit_codes.NO_PORT
    told = f"cannot listen on elsewhere:8080: {said}; use an address of this host\n"
    assert capsys.readouterr().err.endswith(told)


@pytest.mark.parametrize(("cores", "processes"), [("0", 1), ("1", 1), ("2", 2), ("16", 4)])
def test_there_is_a_process_for_each_core_that_the_pod_asks_for_and_gets(cores, processes, monkeypatch):
    monkeypatch.setenv(CORES_VARIABLE, cores)
    monkeypatch.setattr("dwcp_runtime.process.processors.available", lambda: 4)
    assert api.processes() == processes


@pytest.mark.parametrize("text", ["on", "{}", '{"proxy": "sso", "readers": "staff"}'])
def test_a_sign_on_that_can_not_be_used_is_told_and_nothing_starts(text, monkeypatch, capsys):
    monkeypatch.setenv(SIGN_ON_VARIABLE, text)
    free = ["--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0"]
    assert runtime.run(["api", *free]) == runtime_exit_codes.BAD_INPUT
    assert "for example {" in capsys.readouterr().err


def test_a_token_is_not_replaced_by_another_one_of_its_name(tmp_path, capsys):
    words = ["api", "token", "ci", "--into", str(tmp_path)]
    assert runtime.run(words) == runtime_exit_codes.OK
    line = (tmp_path / "ci").read_text()
    assert runtime.run(words) == runtime_exit_codes.BAD_INPUT
    assert "ci already exists" in capsys.readouterr().err
    assert (tmp_path / "ci").read_text() == line


@pytest.mark.parametrize("words", [["--tokens"], ["token", "ann", "--into"]])
def test_a_file_in_place_of_the_tokens_folder_is_told(words, tmp_path, capsys, monkeypatch):
    # It would serve without a token.
    monkeypatch.setattr("dwcp_runtime.api.server.run", Mock(return_value=Ending.STOPPED))
    (tmp_path / "ci").touch()
    free = ["--listen", "127.0.0.1:0", "--metrics", "127.0.0.1:0"]
    assert runtime.run(["api", *free, *words, str(tmp_path / "ci")]) == runtime_exit_codes.BAD_INPUT
    assert f"{tmp_path / 'ci'} is a file; expected a directory" in capsys.readouterr().err
