import enum
import re
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.program.user_error import UserError
from charts_py.output.canonical import to_yaml


class _Core12Loader(yaml.SafeLoader):
    """A loader that resolves plain scalars with the YAML 1.2 core schema instead of YAML 1.1."""


_Core12Loader.yaml_implicit_resolvers = {
    None: [
        (f"tag:yaml.org,2002:{tag}", re.compile(f"^(?:{pattern})$"))
        for tag, pattern in {
            "null": "null|Null|NULL|~|",
            "bool": "true|True|TRUE|false|False|FALSE",
            "int": "[-+]?[0-9]+|0o[0-7]+|0x[0-9a-fA-F]+",
            "float": r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?"
            r"|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)",
        }.items()
    ]
}
_Core12Loader.add_constructor("tag:yaml.org,2002:int", lambda _, node: int(node.value))
_Core12Loader.add_constructor("tag:yaml.org,2002:float", lambda _, node: float(node.value))

_AMBIGUOUS = [
    *("~", "null", "Null", "true", "TRUE", "yes", "No", "on", "OFF", "y", "N", "8080", "-1"),
    *("+1", "1e3", "1E6", "1.5", ".5", "5.", "1.0e+3", "0x1f", "0o17", "017", "0b11", "1_000"),
    *(".inf", "-.INF", ".NaN", "12:30", "1:20:30.5", "2001-01-01", "2001-01-01T00:00:00Z", "="),
    *("<<", "", "2001-1-1 10:00:00", " leading", "trailing ", "\ttab"),
]

_text = st.one_of(
    st.text(st.characters(exclude_categories=["Cs"])),
    st.text(alphabet=" \n\t\r\x85\u2028#:-'\"\\|>&*!%@`{}[],?a1.eE_+~=<\ufeff\U0001f600", max_size=12),
    st.sampled_from(_AMBIGUOUS),
    st.from_regex(r"[-+]?[0-9._:eExob]{1,8}", fullmatch=True),
)
_scalars = st.one_of(
    st.none(), st.booleans(), st.integers(), st.floats(allow_nan=False, allow_infinity=False), _text
)
_values = st.recursive(
    _scalars,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(_text, inner, max_size=4),
    max_leaves=12,
)
_manifests = st.dictionaries(_text, _values, min_size=1, max_size=4)


@pytest.mark.slow
@given(_manifests)
def test_any_json_value_round_trips_in_yaml_1_1_and_1_2_after_one_header_line(
    manifest: Any,
) -> None:
    content = to_yaml(manifest, "header")

    for loader in (yaml.CSafeLoader, yaml.SafeLoader, _Core12Loader):
        # `repr` distinguishes 1 from 1.0 and True, and is sensitive to key order.
        assert repr(yaml.load(content, loader)) == repr(manifest)

    first, rest = content.split(b"\n", 1)
    assert first == b"# header"
    assert rest.endswith(b"\n")
    for event in yaml.parse(rest):
        assert not isinstance(event, yaml.AliasEvent)
        assert not (isinstance(event, yaml.DocumentStartEvent) and event.explicit)


@pytest.mark.parametrize("text", _AMBIGUOUS)
def test_ambiguous_string_is_double_quoted(text: str) -> None:
    line = to_yaml({"key": text}, "h").decode().splitlines()[1]

    assert line.startswith('key: "')
    assert line.endswith('"')


@pytest.mark.parametrize(
    "text", ["novacron-api", "1.2.3", "100m", "1Gi", "10.0.0.0/8", "50%", "https://a/b:80", "a b"]
)
def test_unambiguous_string_is_not_quoted(text: str) -> None:
    assert to_yaml({"key": text}, "h").decode() == f"# h\nkey: {text}\n"


@given(st.sampled_from(["text", "--flag", "/path"]), st.text(" :#-,[]{}'\"&*!|>?%@`a0", min_size=2))
def test_ascii_text_is_quoted_exactly_if_libyaml_quotes_it(start: str, rest: str) -> None:
    manifest = {"key": f"{start}{rest}".rstrip()}
    expected = yaml.dump(manifest, Dumper=yaml.CSafeDumper, width=-1)

    assert to_yaml(manifest, "h").decode() == f"# h\n{expected}"


KUBECTL_STYLE = """\
# h
kind: ConfigMap
apiVersion: v1
metadata:
  name: a
  labels: {}
spec:
- args:
  - --port=8080
  - '*'
  none: null
  "on": true
- []
data:
  run.sh: |
    set -e
      exec x
  keep: |+
    a

  cut: |-
    a
    b
  long: LONG
"""


def test_output_style_matches_kubectl() -> None:
    manifest = {
        "kind": "ConfigMap",
        "apiVersion": "v1",
        "metadata": {"name": "a", "labels": {}},
        "spec": [{"args": ["--port=8080", "*"], "none": None, "on": True}, []],
        "data": {
            "run.sh": "set -e\n  exec x\n",
            "keep": "a\n\n",
            "cut": "a\nb",
            "long": "word " * 60 + "end",
        },
    }

    assert to_yaml(manifest, "h").decode() == KUBECTL_STYLE.replace("LONG", "word " * 60 + "end")


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (1e16, "1.0e+16"),
        (1e-7, "1.0e-07"),
        ("a\n\u2028b", r'"a\n\Lb"'),
        ("a\u2028b", r'"a\Lb"'),
        ("a\x85b", r'"a\Nb"'),
        ("a\r\nb", r'"a\r\nb"'),
        ("a\n\n", "|+\n  a\n"),
    ],
)
def test_values_that_parsers_disagree_on_are_written_unambiguously(value: object, expected: str) -> None:
    assert to_yaml({"key": value}, "h").decode() == f"# h\nkey: {expected}\n"


def test_shared_value_is_repeated_instead_of_aliased() -> None:
    labels = {"app": "x"}

    content = to_yaml({"labels": labels, "selector": labels}, "h")

    assert content == b"# h\nlabels:\n  app: x\nselector:\n  app: x\n"


class _Mode(enum.StrEnum):
    STRICT = "STRICT"


@pytest.mark.parametrize(
    ("manifest", "field", "reason"),
    [
        ({"spec": {"n": [1, float("nan")]}}, "spec.n[1]", "not a valid JSON number"),
        ({"spec": {"n": float("inf")}}, "spec.n", "not a valid JSON number"),
        ({"spec": {"a.b/c": (1, 2)}}, "spec['a.b/c']", "tuple"),
        ({"spec": {"mode": _Mode.STRICT}}, "spec.mode", "_Mode"),
        ({"data": {8080: "x"}}, "data", "keys must be strings"),
        ({"data": {"x": b"x"}}, "data.x", "bytes"),
        ({"data": {"x": "\ud800"}}, "data.x", "surrogate"),
        ({"data": {"\ud800": 1}}, r"data['\ud800']", "surrogate"),
    ],
)
def test_non_json_value_is_rejected_with_its_field_path(manifest: Any, field: str, reason: str) -> None:
    with pytest.raises(UserError) as caught:
        to_yaml({"kind": "ConfigMap", "metadata": {"name": "c"}, **manifest}, "h")

    assert str(caught.value).startswith(f"ConfigMap c: field {field}: ")
    assert reason in str(caught.value)


def test_self_referential_value_is_rejected() -> None:
    loop: dict[str, object] = {}
    loop["self"] = loop

    with pytest.raises(UserError, match="contains itself"):
        to_yaml(loop, "h")


def test_multiline_header_is_rejected() -> None:
    with pytest.raises(ValueError, match="one printable line"):
        to_yaml({}, "a\nkind: Secret")
