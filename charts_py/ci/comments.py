"""Keep one comment for each fleet up to date in a pull request or a merge request."""

from __future__ import annotations

import itertools
import json
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from charts_py.ci.job import Job, variable
from charts_py.contract.program.http_request import open_url
from charts_py.contract.program.user_error import UserError
from charts_py.inputs.git import path_in_git_repository
from charts_py.review.model import Report
from charts_py.review.report.github_comment import HEADING, markdown
from charts_py.synth.streams import print_output

_PAGE_SIZE: Final = 100
_GITLAB_TOKEN: Final = "NOVACRON_GITLAB_TOKEN"


@dataclass(frozen=True, kw_only=True)
class _Comment:
    body: str
    prefix: str
    """The start of every comment about this fleet, and of no other fleet's."""
    reports_nothing: bool
    """Such a comment replaces an outdated one, but is not worth a new one."""


@dataclass(frozen=True, kw_only=True)
class _Api:
    url: str
    token: str = field(repr=False)
    advice: str

    def call(self, method: str, route: str, body: str | None = None) -> Any:
        token = self.token.strip()
        if not token.isprintable():
            raise UserError(f"the token contains a line break. {self.advice}")
        data = None if body is None else json.dumps({"body": body}).encode()
        try:
            with open_url(
                f"{self.url}/{route}",
                timeout=60,
                method=method,
                json_body=data,
                authorization=f"Bearer {token}",
            ) as response:
                return json.load(response)
        except (OSError, ValueError) as error:
            raise UserError(f"{method} {route} failed: {error}. {self.advice}") from error

    def items(self, route: str) -> Iterator[Any]:
        """Yield all items. A short page need not be the last, because GitLab filters each one."""
        for number in itertools.count(1):
            page = self.call("GET", f"{route}?per_page={_PAGE_SIZE}&page={number}")
            if not page:
                return
            yield from page


def fleet_label() -> str:
    """Return the text that precedes the report in the comment."""
    directory = path_in_git_repository(Path())
    return "" if directory == "." else f"Fleet `{directory}`\n\n"


def reports_nothing(report: str) -> bool:
    return report.strip() == markdown(Report())


def publish(job: Job, report: str) -> None:
    if not report.startswith(HEADING):
        raise UserError("standard input is not the output of `novacron ci report`; read that step's log")
    label = fleet_label()
    comment = _Comment(body=label + report, prefix=label + HEADING, reports_nothing=reports_nothing(report))
    if job.is_gitlab:
        _publish_on_gitlab(comment)
    else:
        _publish_on_github(comment)


def _publish_on_github(comment: _Comment) -> None:
    api = _Api(
        url=variable("GITHUB_API_URL"),
        token=variable("GH_TOKEN"),
        advice="Check that the job has the permission `pull-requests: write`.",
    )
    issues = f"repos/{variable('GITHUB_REPOSITORY')}/issues"
    comments = f"{issues}/{variable('PULL_REQUEST')}/comments"
    for existing in api.items(comments):
        author = (existing["user"] or {}).get("login")
        if author == "github-actions[bot]" and existing["body"].startswith(comment.prefix):
            api.call("PATCH", f"{issues}/comments/{existing['id']}", comment.body)
            return
    if not comment.reports_nothing:
        api.call("POST", comments, comment.body)


def _publish_on_gitlab(comment: _Comment) -> None:
    project = variable("CI_MERGE_REQUEST_PROJECT_ID")
    if not os.environ.get(_GITLAB_TOKEN):
        if variable("CI_MERGE_REQUEST_SOURCE_PROJECT_ID") == project:
            raise UserError(
                f"{_GITLAB_TOKEN} is not set. The top of .gitlab/novacron.yml explains how to set it."
            )
        print_output(
            "A pipeline in a fork cannot write a note. Read the report in the artifacts of this job."
        )
        return

    api = _Api(
        url=variable("CI_API_V4_URL"),
        token=variable(_GITLAB_TOKEN),
        advice=f"Check the role, scope and expiry of {_GITLAB_TOKEN}.",
    )
    merge_request = f"projects/{project}/merge_requests/{variable('CI_MERGE_REQUEST_IID')}"
    commit = os.environ.get("CI_MERGE_REQUEST_SOURCE_BRANCH_SHA") or variable("CI_COMMIT_SHA")
    if api.call("GET", merge_request)["sha"] != commit:
        print_output("The merge request has a newer commit, whose pipeline writes the note.")
        return

    body = re.sub(r"(?m)^/", r"\\/", comment.body)  # GitLab runs such a line as a quick action.
    user = api.call("GET", "user")["id"]
    for note in api.items(f"{merge_request}/notes"):
        if note["author"]["id"] == user and note["body"].startswith(comment.prefix):
            api.call("PUT", f"{merge_request}/notes/{note['id']}", body)
            return
    if not comment.reports_nothing:
        api.call("POST", f"{merge_request}/notes", body)
