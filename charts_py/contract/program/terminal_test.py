import io
import json
import sys

import pytest

from charts_py.contract.program import terminal


@pytest.mark.parametrize(
    ("value", "escaped"),
    [
        ("\x1b[2J", r"\x1b[2J"),
        ("\x9b2J\x7f", r"\x9b2J\x7f"),
        ("a\rb", r"a\rb"),
        ("\u202egnp", r"\u202egnp"),
        ("\udcff.img", r"\xff.img"),
        ("ä é 磁盘 👩‍💻 …", "ä é 磁盘 👩‍💻 …"),
    ],
)
def test_control_characters_are_escaped_and_other_text_is_unchanged(value, escaped):
    assert terminal.escape_text(value) == terminal.escape_line(value) == escaped


def test_escape_text_keeps_line_breaks_and_escape_line_escapes_them():
    assert terminal.escape_text("a\n\tb") == "a\n\tb"
    assert terminal.escape_line("a\n\tb") == r"a\n\tb"


def test_sanitized_stream_passes_only_trusted_control_codes(monkeypatch):
    inner = io.StringIO()
    monkeypatch.setattr(sys, "stdout", inner)
    monkeypatch.setattr(sys, "stderr", inner)
    terminal.sanitize_std_streams()
    terminal.sanitize_std_streams()
    terminal.write_control_codes(sys.stdout, "\x1b[31m")
    print("red\x1b[0m", file=sys.stdout)
    sys.stderr.writelines(["\x1b\n"])
    assert inner.getvalue() == "\x1b[31mred\\x1b[0m\n\\x1b\n"


def test_json_passes_through_sanitized_stream_unchanged(monkeypatch):
    monkeypatch.setattr(sys, "stdout", inner := io.StringIO())
    monkeypatch.setattr(sys, "stderr", io.StringIO())
    terminal.sanitize_std_streams()
    value = "".join(map(chr, [*range(0x100), 0x202E, 0xDCFF, 0x1F469]))
    print(json.dumps(value))
    assert json.loads(inner.getvalue()) == value
