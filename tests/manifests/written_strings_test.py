import pytest

from charts_py.output.canonical import format_string
from tests.fakes.kubectl_yaml import random_words, read_with_kubectl


@pytest.mark.validator
def test_kubectl_reads_every_written_string_back_unchanged():
    words = [*random_words(20_000), "0_x1", "9e_8", "0b-1"]
    files = [f"{format_string(word)}: {format_string(word)}\n" for word in words]
    pairs = zip(words, read_with_kubectl(files), strict=True)
    assert [word for word, documents in pairs if documents != [{word: word}]] == []
