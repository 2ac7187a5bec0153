from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.process.line_splitter import Lines


@given(st.lists(st.text("ab\n", max_size=8).map(str.encode), max_size=8))
def test_lines_are_the_same_however_a_stream_is_cut(pieces):
    lines = Lines()
    found = [line for piece in pieces for line in lines.of(piece)]
    assert [*found, lines.rest()] == b"".join(pieces).split(b"\n")
