from urllib.parse import parse_qs, quote, urlencode

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from yarl import URL

from dwcp_runtime.consensus.api.key_encoding import (
    MOST_KEY_BYTES,
    PREFIX,
    below,
    cursor,
    decode,
    encode,
    encode_all,
    from_cursor,
    from_stored,
    stored,
)
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import prefix_end
from dwcp_runtime.process.http_error import HttpError


@given(st.binary(max_size=64))
def test_every_key_survives_its_way_through_a_path(key: bytes):
    assert decode(encode(key)) == key
    assert from_stored(stored(key)) == key


@given(st.binary(max_size=64))
@example(b"a/../b")
@example(b".")
def test_no_client_would_resolve_a_part_of_an_encoded_key(key: bytes):
    assert not {".", ".."} & set(encode(key).split("/"))


@given(st.lists(st.text("./a\n%é").map(str.encode), max_size=3))
@example([b"a\n", b"b"])
@example([b"a", b"./b"])
def test_many_keys_are_encoded_as_each_of_them(keys: list[bytes]):
    assert encode_all(keys) == [encode(key) for key in keys]


@given(st.text("./a%", min_size=1, max_size=8).filter(lambda key: key not in (".", "..")))
@example("a/../b")
def test_a_client_that_resolves_encoded_dots_too_asks_for_the_same_key(key: str):
    front = "http://x/v1/keys/"
    asked = URL(front + encode(key.encode())).raw_path
    assert decode(asked.removeprefix("/v1/keys/")) == key.encode()


@given(st.binary(max_size=64))
def test_no_range_of_the_api_reaches_beyond_its_own_keys(prefix: bytes):
    start, end = below(prefix)
    assert start >= PREFIX
    assert end <= prefix_end(PREFIX)
    reserved = cluster_keys.PREFIX
    assert prefix_end(reserved) <= start or reserved >= end


@given(st.binary(max_size=8), st.binary(max_size=8))
@example(b"a", b"a\xff\xff")
@example(b"\xff", b"\xff\xff")
def test_a_range_holds_exactly_the_keys_that_begin_so(prefix: bytes, key: bytes):
    start, end = below(prefix)
    assert (start <= stored(key) < end) == key.startswith(prefix)


@pytest.mark.parametrize("text", ["%", "a%2", "a%zz", "100%"])
def test_a_percent_sign_that_encodes_nothing_is_refused_with_its_place(text):
    with pytest.raises(HttpError, match=rf"character {text.index('%') + 1} "):
        decode(text)


def test_a_long_key_is_refused_with_the_bound():
    assert len(decode("%ff" * MOST_KEY_BYTES)) == MOST_KEY_BYTES
    with pytest.raises(HttpError) as caught:
        decode("k" * (MOST_KEY_BYTES + 1))
    assert f"1 to {MOST_KEY_BYTES} bytes" in caught.value.fields["allowed"]


KEYS = st.binary(min_size=1, max_size=MOST_KEY_BYTES)


@given(KEYS)
@example(b"%")
@example(b"%2F")
@example(b"a b+c/~d")
@example(b"..")
@example(b"\xff" * MOST_KEY_BYTES)
@example(b"." * MOST_KEY_BYTES)
def test_a_cursor_means_its_key_as_it_is_and_however_a_library_encodes_it(key):
    text = cursor(key)
    encoded = [text, quote(text), quote(text, safe=""), urlencode({"after": text}).partition("=")[2]]
    assert [from_cursor(each) for each in encoded] == [key] * 4
    assert parse_qs(f"after={text}") == {"after": [text]}


@given(KEYS)
def test_a_percent_encoded_key_is_read_as_a_key(key):
    assert from_cursor(encode(key)) == key


@pytest.mark.parametrize("length", range(MOST_KEY_BYTES + 1, MOST_KEY_BYTES + 5))
def test_a_text_that_is_too_long_for_a_key_and_no_cursor_is_refused(length):
    for text in ("k" * length, "." * length, "%", "%zz"):
        with pytest.raises(HttpError):
            from_cursor(text)
