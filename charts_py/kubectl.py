"""Access a cluster through kubectl, so that every login method in the user's kubeconfig works.

Every API request goes through `kubectl proxy`, because a cloud's login plugin can take a second each time
that kubectl starts. `run_kubectl` runs the commands that are more than a request: `config`, `apply` and
`exec`.
"""

from __future__ import annotations

import http.client
import json
import re
import select
import shlex
import shutil
import socket
import subprocess
import tempfile
import threading
import weakref
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path
from typing import IO, Any, Final, Protocol

from charts_py.contract.accessors import number, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.poller import Poller
from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.repository import TOOLS
from charts_py.resources.prerequisites.prerequisites import (
    UNAVAILABLE_API,
    VERSION_PATH,
    AccessDenied,
    LookupResult,
)

MAX_CONCURRENT_REQUESTS: Final = 8

REQUEST_TIMEOUT_SECONDS: Final = 20
"""The limit for a read together with its login. The user must complete an interactive login beforehand."""
_TIMEOUT_SECONDS: Final = 3 * REQUEST_TIMEOUT_SECONDS
"""The limit for a kubectl command, and for a write, which an admission webhook can delay by 30 seconds."""
_THROTTLED_SECONDS: Final = 10
"""How long a request is repeated after status 429, which the server also sends while it fills a cache."""
_MISSING_CONTEXT: Final = re.compile(
    r'context was not found|cannot locate context|context ".*" does not exist'
)

TIMED_OUT: Final = 256
"""An exit code that no process can have."""

JsonPatch = Sequence[Mapping[str, Any]]


class RequestFailedError(Exception):
    """A request to the API server failed. The message gives the reason that the server reported."""


class MissingContextError(UserError):
    """The kubeconfig does not define the context."""


@dataclass(frozen=True, kw_only=True)
class ApiResponse:
    status: int
    body: Mapping[str, Any]
    """A response that is not one JSON value is the value of `message`."""
    warnings: tuple[str, ...]
    content: str = field(default="", repr=False)

    @property
    def ok(self) -> bool:
        return self.status < HTTPStatus.BAD_REQUEST

    @property
    def problem(self) -> str:
        return text(self.body, "message") or f"HTTP status {self.status}"

    @property
    def generation(self) -> int | None:
        """The `metadata.generation` of the returned object, which counts the changes to its desired state."""
        return number(self.body, "metadata", "generation")

    def lookup_result(self, context: str) -> LookupResult:
        """Return the body, None if the path does not exist, or `AccessDenied`. Otherwise, raise UserError."""
        if self.ok:
            return self.body
        if self.status == HTTPStatus.NOT_FOUND:
            return None
        if self.status == HTTPStatus.FORBIDDEN:
            return AccessDenied(reason="permission denied")
        raise _access_error(context, self.problem)


class RequestSender(Protocol):
    """The signature of `Proxy.send`."""

    def __call__(
        self, method: str, path: str, body: Manifest | JsonPatch | None = None, *, metadata_only: bool = False
    ) -> ApiResponse: ...


class Proxy:
    """Runs `kubectl proxy` on a Unix socket that no other user of this computer can open.

    It waits for the cluster neither to open nor to close. It also closes when its last reference is dropped,
    or when the program exits.
    """

    def __init__(self, program: str, context: str) -> None:
        self._context = context
        directory = tempfile.TemporaryDirectory(prefix="novacron-")
        self._socket = f"{directory.name}/api"
        self._errors = Path(directory.name, "errors")
        self._starting = threading.Lock()
        self._is_listening = False
        # A server's address can have a path, as it does behind Rancher.
        options = ("--append-server-path", f"--unix-socket={self._socket}")
        # A login plugin inherits these streams. It must not prompt, or keep a pipe open.
        with self._errors.open("w") as errors:
            try:
                self._process = subprocess.Popen(
                    [program, "--context", context, "proxy", *options],
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=errors,
                )
            except OSError as error:
                directory.cleanup()
                raise _cannot_run(program, error) from error
        self.close = weakref.finalize(self, _release, self._process, directory)

    def abort(self) -> None:
        """Make all current and later requests fail immediately."""
        self._process.terminate()

    def send(
        self, method: str, path: str, body: Manifest | JsonPatch | None = None, *, metadata_only: bool = False
    ) -> ApiResponse:
        """Send a request from any thread.

        With PATCH, `body` is a JSON patch or the manifest for a server-side apply. `metadata_only` asks for a
        list of the objects' metadata.

        Raises:
            UserError: kubectl has exited, or no response arrived.
        """
        self._wait_until_listening()
        headers = {} if body is None else {"Content-Type": _content_type(method, body)}
        if metadata_only:
            headers["Accept"] = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
        for _ in Poller(_THROTTLED_SECONDS, interval=1):
            response = self._exchange(method, path, None if body is None else json.dumps(body), headers)
            if response.status != HTTPStatus.TOO_MANY_REQUESTS:
                break
        return response

    def _wait_until_listening(self) -> None:
        output = self._process.stdout
        assert output is not None
        with self._starting:
            # kubectl prints a line once it is listening.
            if not self._is_listening and select.select([output], [], [], _TIMEOUT_SECONDS)[0]:
                self._is_listening = bool(output.readline())
        if not self._is_listening:
            errors = self._errors.read_text(errors="replace")
            if _MISSING_CONTEXT.search(errors):
                raise _missing_context(self._context)
            raise UserError(_last_line(errors))

    def _exchange(self, method: str, path: str, body: str | None, headers: Mapping[str, str]) -> ApiResponse:
        timeout = REQUEST_TIMEOUT_SECONDS if method == "GET" else _TIMEOUT_SECONDS
        connection = http.client.HTTPConnection("localhost")
        connection.sock = socket.socket(socket.AF_UNIX)
        try:
            connection.sock.settimeout(timeout)
            connection.sock.connect(self._socket)
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            content = response.read().decode(errors="replace")
        except TimeoutError as error:
            raise UserError(
                f"the API server of context {self._context} did not respond within {timeout} s; try again"
            ) from error
        except (OSError, http.client.HTTPException) as error:
            raise UserError(f"lost the connection to the API server: {error}; try again") from error
        finally:
            connection.close()
        try:
            parsed = json.loads(content)
        except ValueError:
            parsed = {"message": content.strip()}
        warnings = (each.split('"', 1)[-1].rstrip('"') for each in response.headers.get_all("Warning") or ())
        return ApiResponse(status=response.status, body=parsed, warnings=tuple(warnings), content=content)


def _content_type(method: str, body: Manifest | JsonPatch) -> str:
    if method != "PATCH":
        return "application/json"
    return "application/apply-patch+yaml" if isinstance(body, Mapping) else "application/json-patch+json"


def _release(process: subprocess.Popen[bytes], directory: tempfile.TemporaryDirectory[str]) -> None:
    with directory, process:
        process.terminate()  # Unlike SIGKILL, a launcher can pass this on.
        try:
            process.wait(1)
        except subprocess.TimeoutExpired:
            process.kill()


def run_kubectl(
    program: str,
    *arguments: str,
    stdin: str | IO[bytes] = "",
    stdout: IO[bytes] | None = None,
    timeout: float = _TIMEOUT_SECONDS,
) -> subprocess.CompletedProcess[str]:
    """Run a command, and capture its output unless it goes to `stdout`. A timeout gives `TIMED_OUT`."""
    command = [program, *arguments]
    try:
        return subprocess.run(
            command,
            input=stdin if isinstance(stdin, str) else None,
            stdin=None if isinstance(stdin, str) else stdin,
            stdout=stdout or subprocess.PIPE,
            stderr=subprocess.PIPE,
            errors="replace",
            timeout=timeout,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(command, TIMED_OUT, "", f"no response within {timeout:.0f} s")
    except OSError as error:
        raise _cannot_run(program, error) from error


def find_program(root: Path, name: str) -> str | None:
    """Return the path of a program, preferring the one that `make tools` has built."""
    built = root / TOOLS / name
    return str(built) if built.exists() else shutil.which(name)


class Kubectl:
    """Accesses the cluster of one kubeconfig context."""

    def __init__(self, root: Path, context: str | None) -> None:
        program = find_program(root, "kubectl")
        if program is None:
            raise MissingToolError(
                "kubectl is required to access a cluster, but it is not on PATH. Install it from "
                "https://kubernetes.io/docs/tasks/tools/"
            )
        self.program = program
        self.context = context or self._current_context()
        self._proxy: Proxy | None = None
        self._connecting = threading.Lock()

    def has_context(self) -> bool:
        """Return whether the kubeconfig defines the context."""
        result = run_kubectl(self.program, "config", "get-contexts", "-o=name")
        if result.returncode != 0:
            raise UserError(f"cannot read the kubeconfig: {_last_line(result.stderr)}")
        return self.context in result.stdout.splitlines()

    def server(self) -> str:
        """Return the address of the context's API server, without a password that it may contain."""
        result = run_kubectl(
            self.program,
            "--context",
            self.context,
            "config",
            "view",
            "--minify",
            "-o=jsonpath={.clusters[0].cluster.server}",
        )
        if result.returncode != 0:
            if _MISSING_CONTEXT.search(result.stderr):
                raise _missing_context(self.context)
            raise _access_error(self.context, _last_line(result.stderr))
        return re.sub(r"//[^/]*@", "//", result.stdout.strip())

    def _current_context(self) -> str:
        result = run_kubectl(self.program, "config", "current-context")
        if result.returncode != 0:
            raise UserError(
                "no cluster is selected: the kubeconfig is missing or has no current context. Set "
                "KUBECONFIG, or pass --context; `kubectl config get-contexts` lists the contexts"
            )
        return result.stdout.strip()

    def connect(self) -> RequestSender:
        """Return the sender of requests. The first call logs in, and raises UserError if that fails."""
        with self._connecting:
            if self._proxy is None:
                self._proxy = self._log_in()
            return self._proxy.send

    def _log_in(self) -> Proxy:
        proxy = Proxy(self.program, self.context)
        try:
            response = proxy.send("GET", VERSION_PATH)
        except MissingContextError:
            raise
        except UserError as error:
            raise _access_error(self.context, str(error)) from error
        response.lookup_result(self.context)
        return proxy

    def disconnect(self) -> None:
        """Make the next request read the kubeconfig again, and log in. Running requests continue."""
        self._proxy = None

    def get(self, path: str) -> LookupResult:
        """Fetch one API path.

        Returns:
            The response body, None if the path does not exist, `UNAVAILABLE_API` if its API is unavailable,
            or `AccessDenied` if permission is denied.

        Raises:
            UserError: The API server cannot be reached.
        """
        response = self.connect()("GET", path)
        if response.status == HTTPStatus.SERVICE_UNAVAILABLE and path != VERSION_PATH:
            return UNAVAILABLE_API
        return response.lookup_result(self.context)

    def get_many(self, paths: Sequence[str]) -> dict[str, LookupResult]:
        """Fetch the paths concurrently."""
        self.connect()  # Otherwise, each path would wait for an unreachable cluster.
        with ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool:
            return dict(zip(paths, pool.map(self.get, paths), strict=True))

    def create(self, path: str, manifest: Manifest) -> None:
        """Create an object in the collection at `path`. Like every change, it raises RequestFailedError."""
        self._require("POST", path, manifest)

    def patch(self, path: str, operations: JsonPatch) -> str:
        """Apply a JSON patch to the object at `path`, and return its new resource version."""
        response = self._require("PATCH", f"{path}?fieldManager=kubectl-patch", operations)
        return text(response.body, "metadata", "resourceVersion")

    def delete(self, path: str) -> None:
        self._require("DELETE", path)

    def apply(self, objects: Sequence[Manifest], *options: str) -> None:
        document = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        access = ("--context", self.context, f"--request-timeout={REQUEST_TIMEOUT_SECONDS}s")
        result = run_kubectl(self.program, *access, "apply", *options, "-f", "-", stdin=document)
        if result.returncode != 0:
            # kubectl goes on to recommend --force-conflicts, which would overwrite the user's values.
            raise RequestFailedError(result.stderr.partition("Please review the fields")[0].strip())

    def updates_since(self, path: str, name: str, version: str) -> list[Manifest]:
        """Return each state of an object in the collection at `path` after a resource version.

        This takes a second. The list is empty if the user may not watch, or the version has expired.
        """
        query = f"watch=true&timeoutSeconds=1&fieldSelector=metadata.name={name}&resourceVersion={version}"
        try:
            response = self._require("GET", f"{path}?{query}")
        except RequestFailedError:
            return []
        events = [json.loads(line) for line in response.content.split("\n") if line]
        return [event["object"] for event in events if event["type"] == "MODIFIED"]

    def _require(self, method: str, path: str, body: Manifest | JsonPatch | None = None) -> ApiResponse:
        try:
            response = self.connect()(method, path, body)
        except UserError as error:
            raise RequestFailedError(str(error)) from error
        if not response.ok:
            reason = text(response.body, "reason") or response.status
            raise RequestFailedError(f"Error from server ({reason}): {' '.join(response.problem.split())}")
        return response


def _missing_context(context: str) -> MissingContextError:
    return MissingContextError(
        f"the kubeconfig has no context {context}. Pass the cluster's context with --context; "
        "`kubectl config get-contexts` lists the contexts"
    )


def _access_error(context: str, problem: str) -> UserError:
    summary = problem.partition("\n")[0].rstrip(".?")
    return UserError(
        f"cannot query the cluster of context {context}: {summary}. Run `kubectl --context "
        f"{shlex.quote(context)} version`, and log in if it prompts you"
    )


def _cannot_run(program: str, error: OSError) -> MissingToolError:
    return MissingToolError(f"cannot run {program}: {error.strerror}; reinstall it")


def _last_line(errors: str) -> str:
    """Return the line of kubectl's standard error that states the problem."""
    return errors.strip().rpartition("\n")[2].removeprefix("error: ") or "kubectl printed no error message"
