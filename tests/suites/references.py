"""Find what one Python module or guide refers to: modules, commands, paths and tools. No I/O.

Tests run programs and read guides by name, so string literals count as well as imports. A wrong guess only
selects one suite more.
"""

import ast
import re
from dataclasses import dataclass, field

_MODULE = re.compile(r"\b(?:charts_py|dwcp_runtime|tests|tools|bench)(?:\.\w+)+|(?<=from )charts_py\b")
_SUBCOMMAND = re.compile(r"\bnovacron ([a-z][a-z-]+)")
_ROOT_PATH = re.compile(r'\b(?:ROOT|CHECKOUT)((?: / "[^"]+")+)')
_TOOL_SOURCE = re.compile(r'\btool_source\("([\w-]+)"\)')
_EXAMPLE = re.compile(r"""\bexample\((?:["']([^"']+))?""")
_COMPUTED_IMPORT = re.compile(r'\b(?:iter_modules\(|import_module\(f")')

_PROGRAMS = {
    "charts_py.cli": re.compile(r"\bnovacron [a-z]"),
    "dwcp_runtime.cli.dwcp": re.compile(r"(?<![\w-])dwcp [a-z]|processes\.DWCP\b"),
    "dwcp_runtime.cli.runtime": re.compile(r"\bdwcp-runtime\b|processes\.RUNTIME\b|\bstart_runtime\b"),
}
"""The module of each program, and how a shell command or a user of `tests.harness.processes` starts it."""


@dataclass(kw_only=True)
class References:
    imports: set[str] = field(default_factory=set)
    """Dotted names. The last element can be a name within a module."""
    attributes: set[str] = field(default_factory=set)
    strings: set[str] = field(default_factory=set)
    """String literals and the constant parts of f-strings, without docstrings."""
    arguments: set[str] = field(default_factory=set)
    """The strings that are positional arguments or list elements, as the words of a command line are."""
    examples: set[str] = field(default_factory=set)
    """The substrings that calls of `example` search for. A computed one is empty, and matches any guide."""
    root_paths: set[str] = field(default_factory=set)
    """Files and directories that are written as `ROOT / "docs"`."""
    tool_sources: set[str] = field(default_factory=set)
    computes_imports: bool = False

    def named_modules(self) -> set[str]:
        """Return the modules in strings, such as the argument of `python -m`."""
        return set(_MODULE.findall("\n".join(self.strings)))

    def programs(self) -> set[str]:
        """Return the modules of NovaCron's programs that a test or a guide may start."""
        text = "\n".join([*self.strings, *self.imports, *self.attributes])
        modules = {module for module, pattern in _PROGRAMS.items() if pattern.search(text)}

        # A subcommand is part of a shell command, or one element of an argument list.
        for word in [*_SUBCOMMAND.findall(text), *self.arguments]:
            if re.fullmatch(r"[a-z-]+", word):
                modules.add(f"charts_py.commands.{word.replace('-', '_')}")
        return modules


def in_guide(markdown: str) -> References:
    return References(strings=set(re.findall(r"```(?:bash|python)\n(.*?)```", markdown, re.DOTALL)))


def in_module(source: str) -> References:
    references = References(
        root_paths={"/".join(re.findall(r'"([^"]+)"', path)) for path in _ROOT_PATH.findall(source)},
        examples=set(_EXAMPLE.findall(source)),
        tool_sources=set(_TOOL_SOURCE.findall(source)),
        computes_imports=bool(_COMPUTED_IMPORT.search(source)),
    )
    try:
        pending: list[ast.AST] = [ast.parse(source)]
    except SyntaxError:
        return references  # The suites that import the module report the error.

    while pending:
        match node := pending.pop():
            case ast.Name() | ast.Expr(value=ast.Constant()):
                continue
            case ast.Constant(value=str(text)):
                references.strings.add(text)
            case ast.Call(func=ast.Attribute(attr="get" | "pop" | "setdefault")):
                pass  # The argument is a key, such as "status".
            case ast.Call(args=elements) | ast.List(elts=elements) | ast.Tuple(elts=elements):
                references.arguments.update(
                    str(each.value) for each in elements if isinstance(each, ast.Constant)
                )
            case ast.Attribute():
                references.attributes.add(node.attr)
            case ast.Import():
                references.imports.update(alias.name for alias in node.names)
            case ast.ImportFrom():
                references.imports.update(f"{node.module}.{alias.name}" for alias in node.names)
        pending.extend(ast.iter_child_nodes(node))
    return references
