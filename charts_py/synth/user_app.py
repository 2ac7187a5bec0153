"""Loads and runs the user's cdk8s app: `build(region)` in `fleet/app/main.py`."""

from __future__ import annotations

import contextlib
import importlib
import re
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from pathlib import Path
from types import FrameType, ModuleType
from typing import Final, NamedTuple

from charts_py.causes.app_sources import Line
from charts_py.causes.attribution import last_line, line_of_construct, line_of_error
from charts_py.causes.recording import Call, reading_from, recording
from charts_py.charts.constant_properties import caching_constant_properties
from charts_py.charts.empty import reporting_empty
from charts_py.charts.manifests import RenderError, Structure, Synthesized, structure_of, synthesize
from charts_py.charts.region import RegionApp
from charts_py.contract import path_checks
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.fleet.app_values import ValuesError
from charts_py.synth.app_error import AppError

_MODULE_NAME: Final = "novacron_fleet_app"
_IMPORTS: Final = "imports"
"""The directory that `cdk8s import` writes, next to `cdk8s.yaml`."""
_NOVACRON_DIR: Final = Path(__file__).parents[1]
_INSTALLED: Final = re.compile(r"(^|/)(site|dist)-packages/")


class AppOutput(NamedTuple):
    app: RegionApp
    objects: list[Synthesized]
    calls: Sequence[Call] = ()
    """The recorded calls of the user's code. Empty if the fleet has no app."""
    structure: Structure = Structure()
    warnings: Sequence[Finding] = ()

    def error(self, path: str, message: str) -> AppError:
        """Return an error about the construct at `path`, at the line that last patched or created it."""
        return AppError.at(last_line(self.calls, path), f"{path}: {message}", self.app.region)


class UserApp:
    """The loaded app. Use `user_app` to create it."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._relative = cache(self._relative_path)
        self._written_by_user = cache(self._path_unless_generated)

    def load(self) -> None:
        module = sys.modules[_MODULE_NAME] = ModuleType(_MODULE_NAME)
        module.__file__ = str(self._root / APP)
        with self.running(None):
            exec(
                compile((self._root / APP).read_bytes(), module.__file__, "exec", dont_inherit=True),
                vars(module),
            )
        build = vars(module).get("build")
        if not callable(build):
            raise AppError.at(
                Line(APP, 1), "the app must define a function build(region) that returns a RegionApp"
            )
        self._build: Callable[[Region], object] = build

    def run(self, region: Region) -> AppOutput:
        """Build and synthesize the app of one region. Raises AppError."""
        warnings: list[Finding] = []

        def warn(message: str) -> None:
            line = self._current_line()
            warnings.append(synth_warning(message, file=line.file, line=line.number))

        with self.running(region), caching_constant_properties():
            with reporting_empty(warn), recording(self._current_line) as calls:
                app = self._build(region)
            if not isinstance(app, RegionApp):
                message = f"build() must return the RegionApp, but it returned {type(app).__name__}"
                raise AppError.at(self._build_definition_line(), message, region)
            if app.region is not region and app.region != region:
                message = (
                    "build() must pass its region to RegionApp unchanged, because other regions and Argo CD "
                    "depend on the same settings. Change the setting in the fleet file, or patch the object"
                )
                raise AppError.at(line_of_construct(calls, ""), message, region)
            try:
                return AppOutput(app, synthesize(app), calls, structure_of(app), warnings)
            except RenderError as error:
                raise AppError.at(*line_of_error(calls, str(error)), region) from error

    @contextlib.contextmanager
    def running(self, region: Region | None) -> Iterator[None]:
        """Run the user's code in the repository root, send its output to stderr, and locate its errors."""
        try:
            with contextlib.chdir(self._root), contextlib.redirect_stdout(sys.stderr):
                yield
        except AppError:
            raise
        except ValuesError as error:
            raise AppError(error.problems, region) from error
        except SyntaxError as error:
            file = self._relative(error.filename or "")
            line = Line(file, error.lineno or 1) if file else self._raised_at(error)
            raise AppError.at(line, f"SyntaxError: {error.msg}", region) from error
        except (Exception, SystemExit) as error:
            message = f"{type(error).__name__}: {str(error).removeprefix('Error: ').strip()}"
            if hidden := self._hidden_module(str(error)):
                message += f". Rename {hidden}, because Python has loaded another module with that name"
            elif isinstance(error, ModuleNotFoundError) and str(error.name).partition(".")[0] == _IMPORTS:
                message += (
                    f". Run `cdk8s import` in the repository root, and commit the directory {_IMPORTS}/"
                )
            elif isinstance(error, ModuleNotFoundError):
                message += f". Install it in the Python environment that runs NovaCron: {sys.prefix}"
            raise AppError.at(self._raised_at(error), message, region) from error

    def _hidden_module(self, message: str) -> str | None:
        """Return the app's file or package that an error names, if an import finds another module instead."""
        for name in re.findall(r"(?:module|module named|from) '(\w+)", message):
            if name not in sys.modules:
                continue
            loaded = vars(sys.modules[name])
            locations = [loaded.get("__file__") or "", *loaded.get("__path__", ())]
            for path in (Path(APP).with_name(f"{name}.py"), Path(APP).with_name(name)):
                if path_checks.exists(self._root / path) and not any(map(self._relative, locations)):
                    return path.as_posix()
        return None

    def _current_line(self) -> Line:
        return self._user_line(traceback.walk_stack(sys._getframe()))

    def _raised_at(self, error: BaseException) -> Line:
        return self._user_line(reversed(list(traceback.walk_tb(error.__traceback__))))

    def _user_line(self, frames: Iterator[tuple[FrameType, int]]) -> Line:
        """Return the innermost frame that is the user's code, with the user's lines that called it."""
        lines: list[Line] = []
        for frame, number in frames:
            if frame.f_code is UserApp.run.__code__:
                break
            file = self._written_by_user(frame.f_code.co_filename)
            # A comprehension or a recursion has several frames for one line.
            if file is not None and Line(file, number) not in lines:
                lines.append(Line(file, number))

        if not lines:
            return self._build_definition_line()
        innermost, *callers = lines
        return innermost._replace(callers=tuple(f"{caller.file}:{caller.number}" for caller in callers))

    def _build_definition_line(self) -> Line:
        code = getattr(getattr(self, "_build", None), "__code__", None)
        file = code and self._relative(code.co_filename)
        return Line(file, code.co_firstlineno) if code and file else Line(APP, 1)

    def _path_unless_generated(self, file: str) -> str | None:
        """Like `_relative_path`, but return None for a module that `cdk8s import` generated."""
        relative = self._relative(file)
        if relative is None:
            return None
        packages = Path(relative).parents[:-1]
        is_jsii_library = any(path_checks.is_dir(self._root / package / "_jsii") for package in packages)
        return None if is_jsii_library else relative

    def _relative_path(self, file: str) -> str | None:
        """Return the repository-relative path of one of the user's files, or None for any other file."""
        path = Path(file)
        if not path.is_absolute() or path.is_relative_to(_NOVACRON_DIR):
            return None
        path = path if path.is_relative_to(self._root) and ".." not in path.parts else path.resolve()
        relative = path.relative_to(self._root).as_posix() if path.is_relative_to(self._root) else None
        return None if relative is None or _INSTALLED.search(relative) else relative

    def unload(self, known_modules: set[str]) -> None:
        """Unload the user's modules, so that a later run in this process reads them again."""
        # A package without `__init__.py` has only a `__path__`, and reading that needs its parent package.
        for name in sorted(sys.modules.keys() - known_modules, reverse=True):
            loaded = getattr(sys.modules[name], "__dict__", {})
            file = loaded.get("__file__")
            locations = [file] if isinstance(file, str) else list(loaded.get("__path__") or ())
            if locations and all(map(self._relative, locations)):
                del sys.modules[name]


@contextlib.contextmanager
def user_app(root: Path) -> Iterator[UserApp]:
    """Load the app of the repository at `root`. Raises AppError."""
    root = root.resolve()
    app, modules, path = UserApp(root), set(sys.modules), list(sys.path)
    sys.path.insert(0, str((root / APP).parent))
    sys.path.append(str(root))  # for `_IMPORTS`; last, so that no directory hides an installed package
    importlib.invalidate_caches()
    try:
        with reading_from(root):
            app.load()
            yield app
    finally:
        sys.path[:] = path
        app.unload(modules)
