import io
import json
import logging

import pytest

from dwcp_runtime.process import logs


class FakeTerminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture(autouse=True)
def restore_loggers():
    root = logging.getLogger()
    handlers, level = root.handlers, root.level
    yield
    root.handlers, root.level = handlers, level
    runtime_logger = logging.getLogger(logs.ROOT)
    runtime_logger.handlers, runtime_logger.propagate = [], True


def log_output(stream, **fields):
    logs.configure(stream)
    logs.event(logs.logger("test"), "it-happened", **fields)
    return stream.getvalue()


def test_non_terminal_output_is_one_json_object_per_line():
    (line,) = log_output(io.StringIO(), peer="lab-2", size=3, list=["a\nb"]).splitlines()
    entry = json.loads(line)
    assert entry["ts"].endswith("Z")
    assert {key: entry[key] for key in ("level", "logger", "event", "peer", "size", "list")} == {
        "level": "info",
        "logger": "dwcp.test",
        "event": "it-happened",
        "peer": "lab-2",
        "size": 3,
        "list": ["a\nb"],
    }


def test_terminal_output_is_plain_text_with_control_characters_escaped():
    text = log_output(FakeTerminal(), name="a\n12:00:00 info forged", esc="\x1b[2J", plain="x")
    assert text.count("\n") == 1
    assert "\x1b" not in text
    assert text.endswith('it-happened name="a\\n12:00:00 info forged" esc="\\u001b[2J" plain=x\n')


@pytest.mark.parametrize("stream", [io.StringIO(), FakeTerminal()], ids=["json", "plain"])
def test_secrets_are_redacted(stream):
    text = log_output(
        stream, token="hunter2", nested={"api_token": "hunter2"}, Password="hunter2", raw=b"hunter2"
    )
    assert "hunter2" not in text
    assert text.count(logs.REDACTED) == 3


def test_fields_cannot_override_reserved_keys():
    assert json.loads(log_output(io.StringIO(), level_="x", event="forged"))["event"] == "it-happened"


def test_fault_includes_traceback():
    stream = io.StringIO()
    logs.configure(stream)
    try:
        raise RuntimeError("broken")
    except RuntimeError as error:
        logs.fault(logs.logger("test"), "fault", error)
    entry = json.loads(stream.getvalue())
    assert entry["error"] == "RuntimeError: broken"
    assert "logs_test.py" in entry["trace"]


def test_logging_to_closed_stream_does_not_raise():
    stream = io.StringIO()
    logs.configure(stream)
    stream.close()
    logs.event(logs.logger("test"), "it-happened")


def test_library_logs_use_same_format_and_only_from_warning_level():
    stream = io.StringIO()
    logs.configure(stream)
    logging.getLogger("aiohttp").info("chatter")
    logging.getLogger("aiohttp").warning("trouble %d", 1)
    assert [json.loads(line)["event"] for line in stream.getvalue().splitlines()] == ["trouble 1"]
