import hashlib
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.program.user_error import UserError
from charts_py.validation.schemas.releases import Upstream, fetch, join_documents, parse_crds, read_lock

ENTRY = f"""\
  - project: widgets
    release: "1.10"
    url: https://example.com/{{release}}/crds/
    files: [a.yaml, sub/b.yaml]
    sha256: {"ab" * 32}
    kinds: [example.com/v1 Widget]
"""


@pytest.fixture
def lock(tmp_path):
    def read(text):
        (tmp_path / "lock.yaml").write_bytes(text if isinstance(text, bytes) else text.encode())
        return read_lock(tmp_path)

    return read


def test_lock_entry_provides_urls_and_mirror_file_name(lock):
    (upstream,) = lock("upstreams:\n" + ENTRY)
    assert upstream.urls == (
        "https://example.com/1.10/crds/a.yaml",
        "https://example.com/1.10/crds/sub/b.yaml",
    )
    assert upstream.mirror_file == "widgets-1.10.yaml"


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ('"1.10"', "1.10", "release"),
        ("https://", "http://", "url"),
        ("ab" * 32, "ab" * 31, "sha256"),
        ("a.yaml", "../a.yaml", r"files\[0\]"),
        ("[example.com/v1 Widget]", "[Widget]", "kinds"),
        ("[example.com/v1 Widget]", "[]", "kinds"),
        ("project: widgets", "project: Widgets/x", "project"),
        ("kinds:", "kind:", "kind`"),
        ("[example.com/v1 Widget]", "[example.com/v1 Widget, example.com/v1 Widget]", "listed twice"),
    ],
)
def test_invalid_lock_entry_error_names_the_field(lock, old, new, expected):
    with pytest.raises(UserError, match=expected):
        lock("upstreams:\n" + ENTRY.replace(old, new))


def test_duplicate_project_is_rejected(lock):
    with pytest.raises(UserError, match="project widgets is listed twice"):
        lock("upstreams:\n" + ENTRY + ENTRY)


def test_missing_lock_file_raises_user_error(tmp_path):
    with pytest.raises(UserError, match="cannot read the lock file"):
        read_lock(tmp_path)


@pytest.mark.slow
@given(text=st.binary(max_size=200) | st.text(max_size=200).map(lambda text: "upstreams:\n" + text))
def test_arbitrary_lock_file_content_raises_only_user_error(tmp_path_factory, text):
    directory = tmp_path_factory.mktemp("lock")
    (directory / "lock.yaml").write_bytes(text if isinstance(text, bytes) else text.encode(errors="replace"))
    with pytest.raises(UserError):
        read_lock(directory)


FILES = {"/1.0/a.yaml": b"kind: A\n", "/1.0/b.yaml": b"kind: B\n"}


@pytest.fixture
def server():
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            content = FILES.get(self.path)
            self.send_response(200 if content else 404)
            self.end_headers()
            self.wfile.write(content or b"")

        def log_message(self, *args):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as http_server:
        thread = threading.Thread(target=http_server.serve_forever)
        thread.start()
        yield f"http://127.0.0.1:{http_server.server_port}"
        http_server.shutdown()
        thread.join()


def upstream(url="https://example.com", files=("a.yaml",), content=b"kind: A\n"):
    return Upstream(
        project="widgets",
        release="1.0",
        url=url + "/{release}",
        files=files,
        sha256=hashlib.sha256(content).hexdigest(),
        kinds=("example.com/v1 Widget",),
    )


def test_single_file_is_fetched_unchanged(server):
    assert fetch(upstream(server), None) == b"kind: A\n"


def test_several_files_are_joined_into_the_same_stream_as_the_mirror_file(server, tmp_path):
    stream = b"---\nkind: A\n---\nkind: B\n"
    several = upstream(server, ("a.yaml", "b.yaml"), stream)
    (tmp_path / several.mirror_file).write_bytes(stream)
    assert fetch(several, None) == fetch(several, tmp_path) == join_documents(list(FILES.values())) == stream


def test_digest_mismatch_error_shows_both_digests_and_the_lock_file(tmp_path):
    release = upstream()
    (tmp_path / release.mirror_file).write_bytes(b"changed")
    with pytest.raises(UserError) as caught:
        fetch(release, tmp_path)
    assert release.sha256 in str(caught.value)
    assert hashlib.sha256(b"changed").hexdigest() in str(caught.value)
    assert "lock.yaml" in str(caught.value)


def test_http_404_error_names_the_url(server):
    with pytest.raises(UserError, match=r"/1\.0/none\.yaml.*404"):
        fetch(upstream(server, ("none.yaml",)), None)


def test_unreachable_server_error_suggests_a_mirror():
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))  # Reserve a port, but do not listen on it.
        with pytest.raises(UserError, match="--mirror"):
            fetch(upstream(f"http://127.0.0.1:{not_listening.getsockname()[1]}"), None)


def test_missing_mirror_file_is_named_in_the_error(tmp_path):
    with pytest.raises(UserError, match=r"widgets-1\.0\.yaml"):
        fetch(upstream(), tmp_path)


def test_only_crds_are_parsed_and_scalars_are_read_as_kubernetes_does():
    content = b"---\n---\nkind: Secret\n---\nkind: CustomResourceDefinition\nenum: [=, 2001-01-01]\n"
    assert parse_crds(content, project="x") == [
        {"kind": "CustomResourceDefinition", "enum": ["=", "2001-01-01"]}
    ]


@pytest.mark.parametrize("content", [b"a: [", b"a: \xff", b"a: b: c"])
def test_invalid_yaml_raises_user_error(content):
    with pytest.raises(UserError, match="widgets: not valid YAML"):
        parse_crds(content, project="widgets")
