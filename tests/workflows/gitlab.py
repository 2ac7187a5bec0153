"""Run a GitLab pipeline on this computer, against a stand-in for the notes API on loopback.

The scripts, Git and `novacron` are real. Unknown keywords, routes and parameters are errors.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

import yaml

from charts_py.starter.pipelines import GITLAB_PIPELINE
from tests.repository import GIT_ENVIRONMENT, ROOT, git, write_program
from tests.workflows.runner import PROGRAMS, JobRun

TOKEN: Final = "token-of-the-bot"
BOT: Final = 7
_MERGE_REQUEST: Final = "/api/v4/projects/12/merge_requests/3"
_KEYWORDS: Final = {
    *("artifacts", "before_script", "cache", "environment", "extends", "image", "inherit", "interruptible"),
    *("needs", "rules", "script", "timeout", "variables"),
}


class NotesApi(HTTPServer):
    """The routes of GitLab's REST API for the current user, one merge request and its notes."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.notes: list[dict[str, Any]] = []
        self.sha = ""
        self.quick_actions: list[str] = []

    def add_note(self, author: int, body: str) -> dict[str, Any]:
        self.notes.append({"id": 100 + len(self.notes), "author": {"id": author}, "body": body})
        return self.notes[-1]


class _Handler(BaseHTTPRequestHandler):
    server: NotesApi

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            self.send_error(401)
        elif self.command != "GET":
            self._write_note()
        elif self.path == "/api/v4/user":
            self._respond(200, {"id": BOT})
        elif self.path == _MERGE_REQUEST:
            self._respond(200, {"sha": self.server.sha})
        elif url.path == f"{_MERGE_REQUEST}/notes":
            self._list_notes(**dict(parse_qsl(url.query)))
        else:
            self.send_error(404)

    do_POST = do_PUT = do_GET  # noqa: N815

    def _list_notes(self, sort: str = "desc", per_page: str = "20", page: str = "1") -> None:
        notes = {"asc": self.server.notes, "desc": self.server.notes[::-1]}[sort]
        size = min(int(per_page), 100)
        end = int(page) * size
        self._respond(200, notes[end - size : end], next_page=str(int(page) + 1) if notes[end:] else "")

    def _write_note(self) -> None:
        payload = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        note = {f"{_MERGE_REQUEST}/notes/{each['id']}": each for each in self.server.notes}.get(self.path)
        is_json = self.headers["Content-Type"] == "application/json"
        if not is_json or payload.keys() != {"body"} or not 0 < len(payload["body"]) <= 1_000_000:
            return self.send_error(400)
        self.server.quick_actions += re.findall(r"(?m)^/\w+", payload["body"].replace("\r", ""))
        if (self.command, self.path) == ("POST", f"{_MERGE_REQUEST}/notes"):
            return self._respond(201, self.server.add_note(BOT, payload["body"].rstrip()))
        if self.command != "PUT" or note is None:
            return self.send_error(404)
        if note["author"]["id"] != BOT:
            return self.send_error(403)
        note["body"] = payload["body"].rstrip()
        return self._respond(200, note)

    def _respond(self, status: int, value: object, next_page: str = "") -> None:
        self.send_response(status)
        self.send_header("X-Next-Page", next_page)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def log_message(self, *_: object) -> None:
        pass


@dataclass(kw_only=True)
class Pipeline:
    """Runs the pipeline of the commit that is checked out in `repository`.

    Attributes:
        token_scope: The environment scope of the variable that holds `token`.
        variables: Overrides of the predefined variables.
        programs: More programs on the PATH of every job, as shell scripts by name.
    """

    repository: Path
    api: NotesApi
    token: str = TOKEN
    token_scope: str = "novacron-report"
    variables: Mapping[str, str] = field(default_factory=dict)
    programs: Mapping[str, str] = field(default_factory=dict)

    def run(self, base: str | None = "HEAD~") -> dict[str, JobRun]:
        """Return the jobs that ran, by name. Without `base`, run the pipeline of the default branch."""
        pipeline = yaml.safe_load((self.repository / GITLAB_PIPELINE).read_text())
        (include,) = pipeline["include"]
        definitions = {}
        for file in sorted(self.repository.glob(include["local"])):
            definitions |= yaml.safe_load(file.read_text())
        variables = {**self._predefined_variables(base), **self.variables}
        assert _matching_rule(pipeline["workflow"], variables)
        runs: dict[str, JobRun] = {}
        for name in (name for name in definitions if not name.startswith(".")):
            job = _extended(definitions, name)
            assert job.keys() <= _KEYWORDS
            rule = _matching_rule(job, variables)
            has_failed = any(runs[need["job"]].result == "failure" for need in job["needs"])
            if rule and rule.get("when", "on_success") == ("on_failure" if has_failed else "on_success"):
                runs[name] = self._run_job(job, variables)
        return runs

    def _predefined_variables(self, base: str | None) -> dict[str, str]:
        self.api.sha = git(self.repository, "rev-parse", "HEAD").strip()
        variables = {
            "GITLAB_CI": "true",
            "CI_API_V4_URL": f"http://127.0.0.1:{self.api.server_port}/api/v4",
            "CI_COMMIT_SHA": self.api.sha,
            "CI_DEFAULT_BRANCH": "main",
            "CI_JOB_URL": "https://gitlab.example/platform/fleet/-/jobs/2",
            "CI_PIPELINE_URL": "https://gitlab.example/platform/fleet/-/pipelines/1",
        }
        if base is None:
            return {**variables, "CI_PIPELINE_SOURCE": "push", "CI_COMMIT_BRANCH": "main"}
        return {
            **variables,
            "CI_PIPELINE_SOURCE": "merge_request_event",
            "CI_MERGE_REQUEST_IID": "3",
            "CI_MERGE_REQUEST_PROJECT_ID": "12",
            "CI_MERGE_REQUEST_SOURCE_PROJECT_ID": "12",
            "CI_MERGE_REQUEST_DIFF_BASE_SHA": git(self.repository, "rev-parse", base).strip(),
            "CI_MERGE_REQUEST_SOURCE_BRANCH_SHA": "",
            "CI_MERGE_REQUEST_TARGET_BRANCH_SHA": "",
        }

    def _run_job(self, job: Mapping[str, Any], variables: Mapping[str, str]) -> JobRun:
        run = JobRun(temp=Path(tempfile.mkdtemp(prefix="job ", dir=self.repository.parent)))
        for name, script in {**PROGRAMS, **self.programs}.items():
            write_program(run.temp / "programs" / name, script)
        project = run.temp / "project"
        git(run.temp, "init", "--quiet", "project")
        # GitLab fetches the branches only for a complete clone.
        branches = ["+refs/heads/*:refs/remotes/origin/*"] if job["variables"]["GIT_DEPTH"] == "0" else []
        git(project, "fetch", "--quiet", self.repository.as_uri(), "HEAD", *branches)
        if job["variables"].get("GIT_CHECKOUT") != "false":
            git(project, "checkout", "--quiet", variables["CI_COMMIT_SHA"])
        environment = {
            **GIT_ENVIRONMENT,
            "HOME": str(self.repository.parent),
            "PATH": f"{run.temp / 'programs'}:/usr/bin:/bin",
            "PYTHONPATH": str(ROOT),
            "PYTHONPYCACHEPREFIX": sys.pycache_prefix or "",
            "RUNNER_TEMP": str(run.temp),  # where the replaced programs record their calls
            "TMPDIR": str(run.temp),
            "CI_PROJECT_DIR": str(project),
            **variables,
            **{
                name: value.replace("$CI_PROJECT_DIR", str(project))
                for name, value in job["variables"].items()
            },
        }
        if self.token and self.token_scope in ("*", job.get("environment", {}).get("name")):
            environment["NOVACRON_GITLAB_TOKEN"] = self.token
        command = ["bash", "-eo", "pipefail", "-c", "\n".join([*job["before_script"], *job["script"]])]
        result = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True)
        run.log = result.stdout + result.stderr
        run.result = "failure" if result.returncode else "success"
        return run


def _extended(definitions: Mapping[str, Any], name: str) -> dict[str, Any]:
    job = definitions[name]
    parent = _extended(definitions, job["extends"]) if "extends" in job else {}
    return {**parent, **job, "variables": {**parent.get("variables", {}), **job.get("variables", {})}}


def _matching_rule(section: Mapping[str, Any], variables: Mapping[str, str]) -> Mapping[str, str] | None:
    for rule in section["rules"]:
        left, right = (
            variables.get(side[1:]) if side.startswith("$") else json.loads(side)
            for side in rule["if"].split(" == ")
        )
        if left == right:
            return rule
    return None
