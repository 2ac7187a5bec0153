import pytest

from charts_py.contract.text_encoding import UndecodableError, decode, encode_like

TEXT = "name: é\r\nnote: \U0001f600\r\n"
SAVED = [TEXT.encode(), *(f"\ufeff{TEXT}".encode(each) for each in ("utf-8", "utf-16-le", "utf-16-be"))]


@pytest.mark.parametrize("data", SAVED)
def test_file_is_decoded_without_its_byte_order_mark(data):
    assert decode(data) == TEXT


@pytest.mark.parametrize("data", SAVED[:3])
def test_unchanged_text_is_encoded_to_the_original_bytes(data):
    assert encode_like(decode(data), data) == data


@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
def test_error_names_the_invalid_byte_and_its_line(mark):
    with pytest.raises(UndecodableError) as raised:
        decode(mark + "a: 1\nb: é\n".encode("cp1252"))
    assert str(raised.value) == "not valid UTF-8: byte 0xe9 on line 2; save the file as UTF-8"
