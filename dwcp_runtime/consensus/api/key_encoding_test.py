from urllib.parse import parse_qs, quote, urlencode

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from yarl import URL

from dwcp_runtime.consensus.api.key_encoding import (
    MAX_KEY_BYTES,
    PREFIX,
    decode,
    encode,
    encode_all,
    from_cursor,
    from_etcd_key,
    prefix_range,
    to_cursor,
    to_etcd_key,
)
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import prefix_end
from dwcp_runtime.process.http_error import HttpError


@given(st.binary(max_size=64))
def test_key_round_trips_through_path_and_etcd_encodings(key: bytes):
    assert decode(encode(key)) == key
    assert from_etcd_key(to_etcd_key(key)) == key


@given(st.binary(max_size=64))
@example(b"a/../b")
@example(b".")
def test_encoded_key_has_no_dot_segments(key: bytes):
    assert not {".", ".."} & set(encode(key).split("/"))


@given(st.lists(st.text("./a\n%é").map(str.encode), max_size=3))
@example([b"a\n", b"b"])
@example([b"a", b"./b"])
def test_encode_all_matches_encoding_each_key(keys: list[bytes]):
    assert encode_all(keys) == [encode(key) for key in keys]


@given(st.text("./a%", min_size=1, max_size=8).filter(lambda key: key not in (".", "..")))
@example("a/../b")
def test_key_survives_a_client_that_normalizes_encoded_dots(key: str):
    base_url = "http://x/v1/keys/"
    path = URL(base_url + encode(key.encode())).raw_path
    assert decode(path.removeprefix("/v1/keys/")) == key.encode()


@given(st.binary(max_size=64))
def test_prefix_range_never_includes_reserved_keys(prefix: bytes):
    start, end = prefix_range(prefix)
    assert start >= PREFIX
    assert end <= prefix_end(PREFIX)
    reserved = cluster_keys.PREFIX
    assert prefix_end(reserved) <= start or reserved >= end


@given(st.binary(max_size=8), st.binary(max_size=8))
@example(b"a", b"a\xff\xff")
@example(b"\xff", b"\xff\xff")
def test_prefix_range_contains_exactly_the_keys_with_that_prefix(prefix: bytes, key: bytes):
    start, end = prefix_range(prefix)
    assert (start <= to_etcd_key(key) < end) == key.startswith(prefix)


@pytest.mark.parametrize("text", ["%", "a%2", "a%zz", "100%"])
def test_invalid_percent_escape_is_rejected_with_its_position(text):
    with pytest.raises(HttpError, match=rf"character {text.index('%') + 1} "):
        decode(text)


def test_overlong_key_is_rejected_with_the_limit():
    assert len(decode("%ff" * MAX_KEY_BYTES)) == MAX_KEY_BYTES
    with pytest.raises(HttpError) as caught:
        decode("k" * (MAX_KEY_BYTES + 1))
    assert f"1 to {MAX_KEY_BYTES} bytes" in caught.value.fields["allowed"]


KEYS = st.binary(min_size=1, max_size=MAX_KEY_BYTES)


@given(KEYS)
@example(b"%")
@example(b"%2F")
@example(b"a b+c/~d")
@example(b"..")
@example(b"\xff" * MAX_KEY_BYTES)
@example(b"." * MAX_KEY_BYTES)
def test_cursor_decodes_to_its_key_with_or_without_url_encoding(key):
    text = to_cursor(key)
    encoded = [text, quote(text), quote(text, safe=""), urlencode({"after": text}).partition("=")[2]]
    assert [from_cursor(each) for each in encoded] == [key] * 4
    assert parse_qs(f"after={text}") == {"after": [text]}


@given(KEYS)
def test_percent_encoded_key_is_accepted_as_a_cursor(key):
    assert from_cursor(encode(key)) == key


@pytest.mark.parametrize("length", range(MAX_KEY_BYTES + 1, MAX_KEY_BYTES + 5))
def test_overlong_text_that_is_not_a_cursor_is_rejected(length):
    for text in ("k" * length, "." * length, "%", "%zz"):
        with pytest.raises(HttpError):
            from_cursor(text)
