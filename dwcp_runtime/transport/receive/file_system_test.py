import os

from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.receive.file_system import write_sparse


@given(pages=st.lists(st.booleans(), max_size=12), rest=st.sampled_from([b"", b"x", bytes(7)]))
def test_sparse_write_reads_back_unchanged(tmp_path_factory, pages, rest):
    content = b"".join((b"a" if full else b"\0") * PAGE for full in pages) + rest
    path = tmp_path_factory.mktemp("written") / "file"
    file = os.open(path, os.O_RDWR | os.O_CREAT)
    os.ftruncate(file, PAGE + len(content))
    write_sparse(file, memoryview(content), PAGE)
    os.close(file)

    assert path.read_bytes() == bytes(PAGE) + content
