from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.process.line_splitter import LineSplitter


@given(st.lists(st.text("ab\n", max_size=8).map(str.encode), max_size=8))
def test_lines_do_not_depend_on_chunk_boundaries(pieces):
    splitter = LineSplitter()
    complete_lines = [line for chunk in pieces for line in splitter.feed(chunk)]
    assert [*complete_lines, splitter.flush()] == b"".join(pieces).split(b"\n")
