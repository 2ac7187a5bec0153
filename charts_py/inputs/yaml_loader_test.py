import json
import random
import re

import pytest

from charts_py.contract.manifest import MAX_DEPTH
from charts_py.inputs import yaml_loader
from charts_py.inputs.positions import Mark
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import MAX_FILE_BYTES, load_documents, load_manifests, load_value
from tests.fakes.kubectl_yaml import random_words, read_with_kubectl

SCALARS = (
    *(
        "a",
        "b",
        "''",
        '"1"',
        "",
        "~",
        "null",
        "yes",
        "off",
        "n",
        "Y",
        "1",
        "0o7",
        "010",
        "08",
        "0x1f",
        "1_000",
    ),
    *("1.0", "1e3", "2e+06", "-.5", ".inf", ".nan", "22:30", "2026-01-01", "=", "<<", "'<<'", "0b_", "1.10"),
    *("&x a", "&x {a: 1}", "*x", "[*x, {b: 2}]", "!!str 1", "! 1", "!x a", "!x [1]", "!!set {a}", "!x"),
    *("!!binary aGVsbG8=", "!!binary a", "!!timestamp 2020-01-01", "!!timestamp a", "!!bool maybe"),
    *("!!bool y", "!!int '0o7'", "!!int 1.0", "!!float 1", "!!null ''", "!!null a", "!!merge <<"),
    *("[]", "{}", "[a, {b: [1]}]", "{a: 1, a: 2}", "{[a]: b}", "|\n      text", ">+\n      text\n", "["),
)
SHAPES = (
    *("a: {}\nb: {}", "c:\n  {}: {}", "d:\n  - {}\n  - {}", "---\ne: [{}]\n--- # {}", "f:\n  ? {}\n  : {}"),
    *("g: {}\nh:\n  a: 3\n  <<: {}", "i: {}\n--- j{}"),
)
JSON_FILES = (
    '{"a": 1e3, "b": "\\ud83d\\ude00\\/"}',
    '\n{\n\t"a": 1.0\n}\n{"b": [null]}{"c": 2}\n',
    '{"a": 1}\n---\nb: n\n',
    "{a: n}",
)


def random_files(count):
    rng = random.Random(1)
    for _ in range(count):
        shapes = rng.sample(SHAPES, k=rng.randint(1, 2))
        yield "\n".join(shape.format(*rng.choices(SCALARS, k=2)) for shape in shapes) + rng.choice(("", "\n"))


def read(text):
    documents = load_documents(text)
    return None if any(each.error for each in documents) else [each.value for each in documents]


def differences_from_kubectl(files):
    pairs = zip(files, map(read, files), read_with_kubectl(files), strict=True)
    return [
        (text, ours, theirs)
        for text, ours, theirs in pairs
        if json.dumps(ours, sort_keys=True) != json.dumps(theirs, sort_keys=True)
    ]


@pytest.mark.validator
def test_random_files_are_read_as_kubectl_reads_them():
    # The loader is stricter in one respect: it also refuses infinity and NaN as keys.
    files = [text for text in random_files(5000) if not re.search(r"\? \.(inf|nan)|\.(inf|nan):", text)]
    assert differences_from_kubectl([*files, *JSON_FILES]) == []


@pytest.mark.validator
def test_words_that_resemble_numbers_are_read_as_kubectl_reads_them():
    words = random_words(10_000)
    assert differences_from_kubectl([f"a: {word}\n" for word in words]) == []
    assert differences_from_kubectl([f"{word}: a\n" for word in words if "inf" not in word]) == []


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("n", False), ("Y", True), ("1e3", 1000), ("2e+06", 2_000_000), ("1234e56", 1234e56), ("08", 8),
        ("-.5", -0.5), ("0o644", 420), ("0_x1", 1), ("22:30", "22:30"), ("2020-01-01", "2020-01-01"),
        ("!!binary aGVsbG8=", "hello"), ("!!timestamp 2020-01-01", "2020-01-01"), ("!word", ""),
    ],
)  # fmt: skip
def test_scalar_has_the_value_that_kubectl_sends(text, value):
    assert repr(load_value(f"a: {text}\n")) == repr({"a": value})


def test_positions_have_the_structure_and_values_of_the_document():
    def plain(node):
        if isinstance(node.value, dict):
            return {key: plain(entry.node) for key, entry in node.entries.items()}
        is_list = isinstance(node.value, list)
        return [plain(entry.node) for entry in node.entries.values()] if is_list else node.value

    documents = [each for text in random_files(600) for each in load_documents(text) if not each.error]
    assert len(documents) > 100
    for document in documents:
        assert plain(document.positions()) == document.value, document.text


def test_invalid_document_does_not_hide_its_neighbors():
    first, broken, last = load_documents(b"a: 1\n---\nb: {{ c }}\n--- # comment\n\nd: 2\n")
    assert (first.value, last.value, last.line) == ({"a": 1}, {"d": 2}, 6)
    assert (broken.value, broken.error.mark.line, broken.text) == (None, 3, "b: {{ c }}\n")


@pytest.mark.parametrize(
    "text",
    ["a: n\n", "y: 1\n", "a: 1e3\n", "a: 0o7\n", "1.0: a\n", "a: ! 1\n", "a: 1\n<<: {a: 2}\n", "a: |\n  b"],
)
def test_text_that_pyyaml_reads_differently_is_marked_as_ambiguous(text):
    assert len(load_documents(text)[0].ambiguities) == 1


@pytest.mark.parametrize(
    "text", ["a: 'n'\nb: yes\nc: 0644\nd: 1.5\n80: e", "<<: {a: 2}\na: 1\n", "a: |-\n  b", "a: |\n  b\nc: d"]
)
def test_text_that_pyyaml_reads_alike_is_not_ambiguous(text):
    assert load_documents(text)[0].ambiguities == ()


def test_field_is_located_in_a_list_item_and_through_a_merge_key():
    text = "a: 1\n---\nkind: List\nitems:\n- &base {x.y: [1, {z: 2}]}\n- <<: *base\n  b: 3\n"
    _, first, second = load_manifests(text)
    assert first.locate("x.y[1].z") == second.locate('["x.y"][1].z') == Mark(5, 20)
    assert second.locate("b.missing") == Mark(7, 3)


def test_changing_the_value_of_an_alias_does_not_change_its_anchor():
    value = load_value("a: &a {b: 1}\nc: *a\n")
    value["c"]["b"] = 2
    assert value["a"] == {"b": 1}


def aliases(first, levels):
    lines = [f"a{level + 1}: &a{level + 1} [{', '.join([f'*a{level}'] * 9)}]" for level in range(levels)]
    return "\n".join([f"a0: &a0 {first}", *lines, ""])


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda: "a: " + "[" * 30_000 + "]" * 30_000, "nested deeper than 200 levels"),
        (lambda: '{"a":' * 30_000 + "1" + "}" * 30_000, "nested deeper than 200 levels"),
        (lambda: f"a: &a {'[' * 150}{']' * 150}\nb: {'[' * 99}*a{']' * 99}", "nested deeper than 200 levels"),
        (lambda: aliases("z" * 30_000, 5), "aliases expand the file too much"),
        (lambda: "---\n".join([aliases("a" * 99, 3)] * 200), "aliases expand the file too much"),
        (lambda: "---\n" * 60_000, "more than 50,000 documents"),
        (lambda: b"\0" * (MAX_FILE_BYTES + 1), "larger than 32 MiB"),
    ],
)
def test_input_over_a_limit_is_refused(build, message):
    assert message in load_documents(build())[-1].error.message


def test_documents_of_a_file_share_the_limit_on_values():
    reader = yaml_loader._FileReader(alias_bytes_left=0, events_left=15)
    assert reader.read("[1, 2, 3]\n", 0).value == [1, 2, 3]
    with pytest.raises(yaml_loader._TooManyValuesError):
        reader.read("[1, 2, 3]\n", 0)


@pytest.mark.parametrize("anchor", ["", "&a "])
def test_deepest_allowed_document_is_read(anchor):
    assert load_value(anchor + "{a: " * MAX_DEPTH + "}" * MAX_DEPTH)
    with pytest.raises(YamlError):
        load_value(anchor + "{a: " * (MAX_DEPTH + 1) + "}" * (MAX_DEPTH + 1))
