"""Generates the Python API reference from the signatures and docstrings of the public names."""

from __future__ import annotations

import ast
import dataclasses
import importlib
import inspect
import re
import textwrap
import typing
from collections.abc import Iterator
from functools import cache
from typing import Any, Final

from charts_py.contract.finding import Finding
from charts_py.contract.region import FleetRegion, Region
from charts_py.contract.schema.json_schema import field_types, strip_optional
from charts_py.contract.schema.setting import OTHER_KEYS, setting_info, setting_keys
from tools.docgen import markdown

_INTRODUCTION: Final = """
Import every name from the module in its section heading. Other modules are internal. A built-in component
such as `Api` is constructed as `Api(scope, id, *, region)`. Any other subclass that shows no signature has
the constructor of its base class. For a walkthrough of `charts_py`, see
[Custom cdk8s constructs](../guides/custom-constructs.md).
"""

_SECTION: Final = re.compile(r"^(Args|Attributes|Returns|Yields|Raises|Examples?):\n((?:(?: .*)?\n)*)", re.M)
_PACKAGES: Final = ("charts_py", "dwcp_runtime")
_FINDING_ATTRIBUTES: Final = ("rule", "cluster", "object", "field", "message", "cause", "severity", "chart")
"""Its other attributes are internal, and most rules leave them empty."""


def page() -> str:
    settings = importlib.import_module("charts_py.settings")
    return markdown.page(
        "Python API",
        "the docstrings of the public names",
        _INTRODUCTION,
        *_module("charts_py"),
        "## charts_py.settings",
        *_docstring(settings.__doc__),
        *_settings_classes([getattr(settings, name) for name in settings.__all__]),
        *_module("dwcp_runtime.consensus_client"),
    )


def _settings_classes(classes: list[type]) -> Iterator[str]:
    """Name a fleet key for each class that has one, and list the fields of the other classes."""
    keys: dict[type, str] = {}
    for cls, key in _fleet_keys(FleetRegion):
        keys.setdefault(cls, key)
    named = ", ".join(f"`{cls.__name__}` (`{keys[cls]}`)" for cls in classes if cls in keys)
    yield f"The [fleet file reference](fleet-file.md) describes each class under its key: {named}."
    yield "The other classes have these fields:"
    yield markdown.table(("Class", "Fields"), (_settings_row(cls) for cls in classes if cls not in keys))


def _fleet_keys(cls: type, prefix: str = "") -> Iterator[tuple[type, str]]:
    """Yield each settings class below `cls` with its dotted key, depth first."""
    for name, key in setting_keys(cls):
        annotation, _ = strip_optional(field_types(cls)[name])
        path = prefix + key
        if typing.get_origin(annotation) is tuple:
            annotation, path = typing.get_args(annotation)[0], f"{path}[]"
        elif key == OTHER_KEYS:
            annotation = typing.get_args(annotation)[1]
        if isinstance(annotation, type) and dataclasses.is_dataclass(annotation):
            yield annotation, path
            yield from _fleet_keys(annotation, f"{path}.")


def _settings_row(cls: type) -> tuple[str, str]:
    return f"`{cls.__name__}`", ", ".join(f"`{each.name}`" for each in dataclasses.fields(cls))


def _module(name: str) -> Iterator[str]:
    module = importlib.import_module(name)
    yield f"## {name}"
    yield from _docstring(module.__doc__)
    for public in module.__all__:
        value = getattr(module, public)
        yield f"### {public}"
        if inspect.isfunction(value):
            yield markdown.code_block("python", [_signature(public, _definition(value))])
            yield from _docstring(value.__doc__)
        elif _is_project_class(value):
            yield from _class(value)
        else:
            yield from _constant(module, public)


def _is_project_class(value: Any) -> bool:
    return inspect.isclass(value) and value.__module__.startswith(_PACKAGES)


@cache
def _statements(module: str) -> list[ast.stmt]:
    return ast.parse(inspect.getsource(importlib.import_module(module))).body


def _definition(value: Any) -> Any:
    return next(each for each in _statements(value.__module__) if getattr(each, "name", "") == value.__name__)


def _constant(module: Any, name: str) -> Iterator[str]:
    """Find the assignment in the module that the package imports the name from."""
    imports = (each for each in ast.walk(ast.Module(_statements(module.__name__), [])))
    defining_module = next(
        each.module
        for each in imports
        if isinstance(each, ast.ImportFrom) and each.module and name in [alias.name for alias in each.names]
    )
    statement, doc = _assignments(_statements(defining_module))[name]
    yield markdown.code_block("python", [ast.unparse(statement)])
    yield from _docstring(doc)


def _assignments(body: list[ast.stmt]) -> dict[str, tuple[ast.stmt, str]]:
    """Return each assignment with the string literal that follows it."""
    assignments = {}
    for statement, following in zip(body, [*body[1:], None], strict=True):
        match statement:
            case ast.AnnAssign(target=ast.Name(name)) | ast.Assign(targets=[ast.Name(name)]):
                match following:
                    case ast.Expr(ast.Constant(str(doc))):
                        assignments[name] = statement, doc
                    case _:
                        assignments[name] = statement, ""
    return assignments


def _class(cls: type) -> Iterator[str]:
    definition = _definition(cls)
    functions = [each for each in definition.body if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef)]
    initializer = next((each for each in functions if each.name == "__init__"), None)
    if initializer and not issubclass(cls, BaseException):
        yield markdown.code_block("python", [_signature(cls.__name__, initializer)])
    yield from _docstring(ast.get_docstring(definition))
    base = next((each for each in cls.__mro__[1:] if _is_public(each)), None)
    if base:
        yield f"Extends {_link(base)}."
    rows = [
        (f"`{name}`", _annotation(statement.annotation), markdown.text(doc))
        for name, (statement, doc) in _assignments(definition.body).items()
        if isinstance(statement, ast.AnnAssign) and not name.startswith("_") and not name.isupper()
    ]
    if cls is Region:
        rows = list(_region_rows())
        fleet_keys = ", ".join(f"{name} ({type_name})" for name, type_name, doc in rows if not doc)
        yield f"These attributes hold [fleet keys](fleet-file.md), with names in snake case: {fleet_keys}."
        rows = [(name, type_name, doc) for name, type_name, doc in rows if doc]
    if base and base.__name__ == "RegionChart":
        components = ", ".join(f"{name} ({_type_link(type_name)})" for name, type_name, _ in rows)
        yield f"Its components are attributes: {components}."
        rows = []
    rows = [(name, type_name, doc or f"See {_type_link(type_name)}.") for name, type_name, doc in rows]
    public = [each for each in functions if not each.name.startswith("_") and ast.get_docstring(each)]
    methods = [each for each in public if "property" not in map(ast.unparse, each.decorator_list)]
    rows += [
        (f"`{each.name}`", _annotation(each.returns), markdown.text(ast.get_docstring(each) or ""))
        for each in public
        if each not in methods
    ]
    if cls is Finding:
        rows = [row for row in rows if row[0].strip("`") in _FINDING_ATTRIBUTES]
    if rows:
        yield markdown.table(("Attribute", "Type", "Description"), rows)
    for method in methods:
        yield f"#### {cls.__name__}.{method.name}"
        yield markdown.code_block("python", [_signature(method.name, method)])
        yield from _docstring(ast.get_docstring(method))


def _region_rows() -> Iterator[tuple[str, str, str]]:
    """List inherited fields too. The fleet file reference describes the fields that have a fleet key."""
    docs = {field.name: setting_info(field).doc for field in dataclasses.fields(Region)}
    for name, hint in field_types(Region).items():
        type_name = hint.__name__ if inspect.isclass(hint) and not hasattr(hint, "__origin__") else str(hint)
        type_name = re.sub(r"charts_py\.contract\.(?!region)[\w.]*\.", "settings.", type_name)
        type_name = re.sub(r"(charts_py\.contract\.region|collections\.abc|typing)\.", "", type_name)
        is_key = name in field_types(FleetRegion) or name == "environment"
        is_settings = dataclasses.is_dataclass(hint)
        description = "" if is_key else markdown.text(docs[name])
        yield f"`{name}`", f"`{'settings.' if is_settings else ''}{type_name}`", description


def _is_public(cls: type) -> bool:
    if not _is_project_class(cls):
        return cls is not object
    packages = map(importlib.import_module, ("charts_py", "dwcp_runtime.consensus_client"))
    return any(cls.__name__ in each.__all__ and getattr(each, cls.__name__) is cls for each in packages)


def _link(cls: type) -> str:
    if _is_project_class(cls):
        return f"[{cls.__name__}](#{cls.__name__.lower()})"
    return f"`{cls.__module__}.{cls.__name__}`".replace("builtins.", "")


def _type_link(code: str) -> str:
    """Link a type to its section, if it is a public class."""
    name = code.strip("`")
    return f"[{name}](#{name.lower()})" if name in importlib.import_module("charts_py").__all__ else code


def _annotation(node: ast.expr | None) -> str:
    """Drop internal module names, which users do not import."""
    return f"`{re.sub(r'^(add_ons|cluster|workloads)[.]', '', ast.unparse(node))}`" if node else ""


def _signature(name: str, function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    parameters = re.sub(r"^(self|cls)(, |$)", "", ast.unparse(function.args)).replace("=", " = ")
    returns = (
        f" -> {ast.unparse(function.returns)}" if function.returns and function.name != "__init__" else ""
    )
    prefix = "async " if isinstance(function, ast.AsyncFunctionDef) else ""
    line = f"{prefix}{name}({parameters}){returns}"
    if len(line) <= 100:
        return line
    each_on_a_line = re.sub(r", (?=\*|\w+(?::|$))", ",\n    ", parameters)
    return f"{prefix}{name}(\n    {each_on_a_line},\n){returns}"


def _docstring(doc: str | None) -> Iterator[str]:
    """Convert a docstring with Google-style sections. Its prose is already Markdown."""
    pieces = _SECTION.split(inspect.cleandoc(doc or "") + "\n")
    yield pieces[0]
    for title, body, prose in zip(pieces[1::3], pieces[2::3], pieces[3::3], strict=True):
        body = textwrap.dedent(body).strip("\n")
        if title.startswith("Example"):
            yield (
                body if "```" in body else markdown.code_block("pycon" if ">>>" in body else "python", [body])
            )
        elif title in ("Returns", "Yields"):
            yield f"**{title}:** {markdown.text(body)}"
        else:
            items = (item.partition(": ") for item in re.split(r"\n(?=\S)", body))
            yield f"**{title.replace('Args', 'Arguments')}:**"
            yield "\n".join(f"- `{name}`: {markdown.text(text)}" for name, _, text in items)
        yield prose
