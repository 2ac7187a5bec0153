import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from charts_py.fleet.problem import headline, with_excerpt
from charts_py.fleet.yaml_reader import MAX_DEPTH, MAX_FILE_BYTES, MAX_VALUES, YamlDocument, read_yaml
from charts_py.inputs.positions import Mark


def read(text: str | bytes) -> YamlDocument:
    return read_yaml(text if isinstance(text, bytes) else text.encode(), "f.yaml")


def headlines(text: str | bytes) -> list[str]:
    return [headline(problem) for problem in read(text).problems]


def marks_at(document: YamlDocument, *path: str | int) -> tuple[Mark, Mark]:
    assert document.root is not None
    entry = document.root.find(path)
    assert entry is not None
    return entry.mark, entry.node.mark


def value(document: YamlDocument) -> object:
    assert document.root is not None
    return document.root.value


def test_every_key_and_value_has_position() -> None:
    document = read("a: 1\nlist:\n  - {b: x, 'c': y}\n  - |\n    text\n")
    assert value(document) == {"a": 1, "list": [{"b": "x", "c": "y"}, "text\n"]}
    assert marks_at(document, "a") == (Mark(1, 1), Mark(1, 4))
    assert marks_at(document, "list", 0, "c") == (Mark(3, 12), Mark(3, 17))
    assert marks_at(document, "list", 1) == (Mark(4, 5), Mark(4, 5))


@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_positions_ignore_line_ending_style_and_byte_order_mark(newline: str) -> None:
    document = read(b"\xef\xbb\xbf" + newline.join(("a: 1", "é: {b: 2}")).encode())
    assert marks_at(document, "é", "b") == (Mark(2, 5), Mark(2, 8))


def test_alias_has_value_and_position_of_its_anchor() -> None:
    document = read("a: &x {b: 1}\nc: *x\n")
    assert value(document) == {"a": {"b": 1}, "c": {"b": 1}}
    assert marks_at(document, "c", "b") == marks_at(document, "a", "b")


@pytest.mark.parametrize(
    ("text", "headline"),
    [
        ("", "f.yaml: the file is empty; a fleet file needs at least environment, version and regions"),
        (
            "# only a comment\n",
            "f.yaml: the file is empty; a fleet file needs at least environment, version and regions",
        ),
        (
            "---\n...\n",
            "f.yaml: the file is empty; a fleet file needs at least environment, version and regions",
        ),
        (b"\xff\xfea\x00b", "f.yaml: not valid UTF-16-LE: byte 0x62 on line 1; save the file as UTF-8"),
        (b"a: 1\nb: \xff\n", "f.yaml: not valid UTF-8: byte 0xff on line 2; save the file as UTF-8"),
        (b"\x7fELF\x02\x01\x00", "f.yaml:1:1: character U+007F is not allowed in a fleet file; remove it"),
        ("a: 1\nb: \x00", "f.yaml:2:4: character U+0000 is not allowed in a fleet file; remove it"),
        ("a: \u2028", "f.yaml:1:4: character U+2028 is not allowed in a fleet file; remove it"),
        ("a: 1\nb: 2\na: 3\n", "f.yaml:3:1: a: duplicate key; it first appears on line 1"),
        ("a:\n  b: 1\n  b: 2\n", "f.yaml:3:3: a.b: duplicate key; it first appears on line 2"),
        ("a:\n\tb: 1\n", "f.yaml:2:1: the indentation contains a tab; use spaces"),
        (
            "a: 1\n---\nb: 2\n",
            "f.yaml:2:1: a fleet file must contain only one YAML document; remove this `---`",
        ),
        (
            "a: !!str 5",
            "f.yaml:1:4: a: YAML tags are not supported; remove the tag, and use quotes to mark a string",
        ),
        ("? [a]\n: 1", "f.yaml:1:3: a key must be a string, not a mapping or list"),
        ("a: &x [*x]", "f.yaml:1:8: a[0]: alias *x is used inside its own anchor"),
        ("a: *x", "f.yaml:1:4: a: alias *x has no anchor &x before it"),
        ("*x : 1", "f.yaml:1:1: aliases are not supported as keys; write out the key"),
        ("&x a: 1", "f.yaml:1:1: a: anchors on keys are not supported; move the anchor to the value"),
        ("a: {<<: 1}", 'f.yaml:1:9: a: `<<` takes a mapping or a list of mappings, as in `<<: *shared`'),
        ("a: {'<<': {b: 1}}", 'f.yaml:1:5: a["<<"]: the merge key `<<` must not be quoted'),
        (
            "a: 1\nb:\u00a0[2]\n",
            "f.yaml:2:3: this line contains a no-break space (U+00A0); replace it with an ordinary space",
        ),
        (
            "a: 'x\u00a0y'  # z\u00a0\nb: 010",
            "f.yaml:2:4: b: YAML parsers disagree on the value of this number; write it in plain decimal "
            "digits, or quote it if it is text; found 010",
        ),
        ('a: "\\0"', "f.yaml:1:4: a: the string contains a control character; remove the escape sequence"),
        ('a: "x', "f.yaml:1:6: the file ends inside a quoted string; add the closing quote"),
        (
            "a: 1\n<<<<<<< HEAD\nb: 1\n=======\nb: 2\n>>>>>>> x\n",
            "f.yaml:2:1: unresolved merge conflict; resolve it and remove the conflict markers",
        ),
        ("a: @x", "f.yaml:1:4: an unquoted value cannot begin with this character; put the value in quotes"),
        ("a: [1", "f.yaml:1:4: a list in brackets is missing a comma or the closing bracket"),
        (
            "a: b: c",
            "f.yaml:1:5: unexpected `key: value`; check the indentation, and quote any text that "
            "contains `: `",
        ),
        (
            "a: on",
            "f.yaml:1:4: a: some YAML parsers read on as true and others as text; "
            'write true, or "on" in quotes; found on',
        ),
    ],
)  # fmt: skip
def test_invalid_yaml_is_reported_with_reason_and_position(text: str | bytes, headline: str) -> None:
    assert headlines(text) == [headline]


def test_merge_key_supplies_missing_keys() -> None:
    text = "x-shared: &s {a: 1, b: 1}\nx-more: &m {b: 2, c: 2}\n"
    assert value(read(text + "one:\n  c: 3\n  <<: *s\n")) == {"one": {"a": 1, "b": 1, "c": 3}}
    document = read(text + "two:\n  <<: [*s, *m]\n")
    assert value(document) == {"two": {"a": 1, "b": 1, "c": 2}}
    assert marks_at(document, "two", "c")[0].line == 2


def test_merge_key_chains_are_flattened_and_count_toward_value_limit() -> None:
    chain = "a0: &a0 {k: 1}\n" + "".join(f"a{n}: &a{n} {{<<: *a{n - 1}}}\n" for n in range(1, 100))
    assert value(read(chain)) == {f"a{n}": {"k": 1} for n in range(100)}
    twice = "a0: &a0 {k: 1}\n" + "".join(
        f"a{n}: &a{n} {{<<: [{f'*a{n - 1}, ' * 9}]}}\n" for n in range(1, 99)
    )
    [headline] = headlines(twice)
    assert "values after expanding aliases" in headline


def test_top_level_extension_keys_are_ignored() -> None:
    assert value(read("x-notes: [any]\na: {x-b: 1}\n")) == {"a": {"x-b": 1}}


@pytest.mark.parametrize("end", ["---\n", "---", "...\n", "---\n# a comment\n"])
def test_trailing_document_separator_is_ignored(end: str) -> None:
    assert value(read("---\na: 1\n" + end)) == {"a": 1}


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_file_with_byte_order_mark_is_read(encoding: str) -> None:
    assert value(read("\ufeffa: é\r\nb: 2\r\n".encode(encoding))) == {"a": "é", "b": 2}


def test_scalar_key_and_tag_errors_are_reported_together() -> None:
    assert [line.split(":")[1] for line in headlines("a: yes\nb: 010\na: 1\nc: !x 1\n")] == [
        "1",
        "2",
        "3",
        "4",
    ]


def test_first_of_duplicate_keys_wins() -> None:
    assert value(read("a: 1\na: {b: 2}\nc: 3\n")) == {"a": 1, "c": 3}


def test_alias_bomb_is_rejected_before_expansion() -> None:
    bomb = "a0: &a0 [x,x,x,x,x,x,x,x,x,x]\n" + "".join(
        f"a{n}: &a{n} [{','.join([f'*a{n - 1}'] * 10)}]\n" for n in range(1, 12)
    )
    assert headlines(bomb) == [
        f"f.yaml:5:22: a4[3]: the file has more than {MAX_VALUES} values after expanding aliases"
    ]


@pytest.mark.parametrize("opening", ["[", "{a: ", "- ", "[{a: "])
def test_deep_nesting_is_rejected_without_recursion_error(opening: str) -> None:
    [headline] = headlines(opening * 100_000)
    assert headline.endswith(f"nested deeper than {MAX_DEPTH} levels")


def test_nesting_through_aliases_counts_toward_depth_limit() -> None:
    chain = "- &a0 [x]\n" + "".join(f"- &a{n} [*a{n - 1}]\n" for n in range(1, 100))
    [headline] = headlines(chain)
    assert headline.endswith(f"nested deeper than {MAX_DEPTH} levels")


def test_oversized_file_is_rejected_without_parsing() -> None:
    assert headlines(b"a" * (MAX_FILE_BYTES + 1)) == [
        "f.yaml: the file is larger than 1024 KiB, the limit for a fleet file"
    ]


@given(st.binary(max_size=200))
def test_arbitrary_bytes_yield_document_or_problems(data: bytes) -> None:
    document = read(data)
    assert document.root is not None or document.problems


@pytest.mark.slow
@settings(max_examples=300)
@given(st.text(alphabet="ab:- \n{}[],&*!|>'\"#?%@<~01.\t", max_size=60))
def test_arbitrary_yaml_like_text_yields_document_or_problems(text: str) -> None:
    document = read(text)
    assert document.root is not None or document.problems
    for problem in document.problems:
        with_excerpt(problem)
