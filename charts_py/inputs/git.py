"""Run Git, and read files from a commit or from the working tree. Nothing is written."""

from __future__ import annotations

import contextlib
import errno
import os
import stat
import subprocess
from collections.abc import Callable, Iterator, Sequence
from io import BytesIO
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.inputs.text import MAX_FILE_BYTES, oversized_content, read_limited

_MAX_LOOKUPS_BY_PATH: Final = 200
MAIN_BRANCHES: Final = ("origin/HEAD", "origin/main", "main", "origin/master", "master")


def find_git_root(directory: Path) -> Path | None:
    """Return the root of the Git repository that contains `directory`, or None. This does not run Git."""
    resolved = directory.resolve()
    # In a worktree or a submodule `.git` is a file.
    return next((each for each in (resolved, *resolved.parents) if path_checks.exists(each / ".git")), None)


def path_in_git_repository(root: Path) -> str:
    """Return `root` relative to its Git repository's root, or `.` if it is that root or is not in Git."""
    git_root = find_git_root(root)
    return "." if git_root is None else root.resolve().relative_to(git_root).as_posix()


def resolve_base(root: Path, ref: str | None, other_branches: Callable[[], Sequence[str]] = tuple) -> str:
    """Return the commit to compare with: `ref` if given, otherwise the merge base with the main branch.

    `other_branches` is called only if the main branch has none of the usual names.
    """
    if ref == "":
        raise UserError("no such commit: the argument is empty; if you passed a shell variable, set it first")
    if ref is not None:
        result = run_git(root, "rev-parse", "--verify", "--quiet", f"{ref}^{{commit}}")
        if result.returncode != 0:
            raise UserError(
                result.stderr.decode(errors="replace").strip()
                or f"no such commit: {ref}; {shallow_advice(root) or 'name a branch, tag or commit'}"
            )
        return result.stdout.decode().strip()
    merging = run_git(root, "rev-parse", "--verify", "--quiet", "MERGE_HEAD").stdout.decode().split()
    for branch in _base_branches(other_branches):
        # During a merge, the working tree also has the commits of MERGE_HEAD.
        if base := newest_merged_commit(root, merged_refs(root, branch), ["HEAD", *merging]):
            return base
    if run_git(root, "rev-parse", "--verify", "--quiet", "HEAD").returncode != 0:
        raise UserError(
            f"{root.absolute()} is not in a Git repository, or the repository has no commits; commit the "
            "current state so that later changes can be compared with it"
        )
    if advice := shallow_advice(root):
        raise UserError(f"found no commit that HEAD shares with the main branch; {advice}")
    raise UserError("found no main or master branch to compare with; name a commit: novacron diff COMMIT")


def _base_branches(other_branches: Callable[[], Sequence[str]]) -> Iterator[str]:
    yield "HEAD"
    yield from other_branches()


def newest_merged_commit(root: Path, refs: Sequence[str], heads: Sequence[str] = ("HEAD",)) -> str | None:
    """Return the newest commit that `heads` share with any of the `merged_refs`, or None."""
    bases = set()
    for ref in refs:
        bases.update(run_git(root, "merge-base", "--", ref, *heads).stdout.decode().split())
    if len(bases) > 1:
        return git_output(root, "merge-base", "--independent", *sorted(bases)).split()[0]
    return next(iter(bases), None)


def shallow_advice(root: Path) -> str:
    """Return how to get the missing history of a shallow clone, or nothing if the clone is complete."""
    if run_git(root, "rev-parse", "--is-shallow-repository").stdout.strip() != b"true":
        return ""
    return (
        "this is a shallow clone, so run `git fetch --unshallow` and fetch the branch to compare with, or "
        "set `fetch-depth: 0` in GitHub Actions or `GIT_DEPTH: 0` in GitLab CI"
    )


def branch_refs(branch: str) -> tuple[str, ...]:
    """Return the refs under which a clone can have a branch, with the remote branch first."""
    return f"{branch}@{{upstream}}", f"origin/{branch}", branch


def merged_refs(root: Path, revision: str) -> list[str]:
    """Return the refs whose commits count as merged into `revision`, the value of `argocd.revision`.

    Every remote counts, because `origin` can be an outdated fork. The local branch can have unmerged commits,
    so it counts only if it has no counterpart in its own remote or in `origin`.
    """
    usual = MAIN_BRANCHES if revision == "HEAD" else branch_refs(revision)
    candidates = [usual]
    for remote in run_git(root, "remote").stdout.decode().split():
        branches = [ref.removeprefix("origin/") for ref in usual if ref.startswith("origin/")]
        candidates.append(tuple(f"refs/remotes/{remote}/{branch}" for branch in branches))

    refs = []
    for alternatives in candidates:
        for ref in alternatives:
            if run_git(root, "rev-parse", "--verify", "--quiet", "--end-of-options", ref).returncode == 0:
                refs.append(ref)
                break
    return refs


def file_at(root: Path, base: str, path: str) -> bytes | None:
    """Return a file's content at a commit, or None if the file does not exist there."""
    (content,) = read_at_commit(root, base, [path])
    return content


def existing_commits(root: Path, refs: Sequence[str]) -> list[str]:
    """Return the commits that the refs name, omitting refs that do not exist.

    Raises:
        UserError: Git is not installed, or cannot read a repository at `root`.
    """
    output = read_output(start_git(root, "cat-file", "--batch-check"), "\n".join(refs).encode())
    return [line.split()[0] for line in output.splitlines() if " commit " in line]


def read_at_commit(root: Path, base: str, paths: Sequence[str]) -> list[bytes | None]:
    """Return the content of each path at a commit, or None if it is not a file there."""
    for path in paths:
        if "\n" in path:
            raise UserError(f"{path!r}: the file name contains a line break; rename or delete the file")
    # Git walks the tree again for each path, and prints equal files again. Object IDs avoid both.
    ids = {}
    if len(paths) > _MAX_LOOKUPS_BY_PATH:
        with contextlib.suppress(UserError):  # Without a listing, each path is looked up.
            ids = object_ids(root, base, sorted({path.partition("/")[0] for path in paths if "/" in path}))
    names = [ids.get(path) or f"{base}:./{path}" for path in paths]
    distinct = list(dict.fromkeys(names))
    contents = dict(zip(distinct, read_blobs(root, distinct), strict=True))
    return [contents[name] for name in names]


def object_ids(root: Path, commit: str, directories: Sequence[str]) -> dict[str, str]:
    """Return the object ID of each file below the directories, by path. Raise UserError if Git fails."""
    listing = git_output(root, "--literal-pathspecs", "ls-tree", "-r", "-z", commit, "--", *directories)
    ids = {}
    for entry in listing.split("\0")[:-1]:
        attributes, _, path = entry.partition("\t")
        ids[path] = attributes.rpartition(" ")[2]
    return ids


def read_blobs(root: Path, names: Sequence[str]) -> list[bytes | None]:
    """Return the content of each object, or None if it is not a file."""
    sizes = _oversized_blobs(root, names)
    request = os.fsencode("".join(f"{name}\n" for name in names if name not in sizes))
    output = BytesIO(run_git(root, "cat-file", "--batch", "--buffer", stdin=request).stdout)
    contents: list[bytes | None] = []
    for name in names:
        if name in sizes:
            contents.append(oversized_content(sizes[name]))
            continue
        header = output.readline().rstrip()
        exists = header.split()[1:2] == [b"blob"] and not header.endswith(b" missing")
        size = header.rpartition(b" ")[2]
        content = output.read(int(size) + 1)[:-1] if size.isdigit() else None  # Git appends a line break
        contents.append(content if exists else None)
    return contents


def _oversized_blobs(root: Path, names: Sequence[str]) -> dict[str, int]:
    """Return the size of each blob that is over the limit, without reading any content."""
    request = os.fsencode("".join(f"{name}\n" for name in names))
    output = BytesIO(run_git(root, "cat-file", "--batch-check", "--buffer", stdin=request).stdout)
    sizes = {}
    for name in names:
        match output.readline().split():
            case [_, b"blob", size] if size.isdigit() and int(size) > MAX_FILE_BYTES:
                sizes[name] = int(size)
    return sizes


def read_file(path: Path | str) -> bytes | None:
    """Return a file's content as Git stores it, without following a symlink, or None if there is no file."""
    try:
        mode = os.lstat(path).st_mode
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            return None
        raise
    if stat.S_ISLNK(mode):
        return os.fsencode(Path(path).readlink())
    if not stat.S_ISREG(mode):
        return None
    return read_limited(path)


def git_output(root: Path, *args: str) -> str:
    """Run Git and return its output. Raise UserError if it fails."""
    return read_output(start_git(root, *args))


def git_paths(root: Path, command: str, *arguments: str) -> list[str]:
    """Run a Git command that lists paths, and return its entries."""
    return git_output(root, command, "-z", *arguments).split("\0")[:-1]


def run_git(root: Path, *args: str, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    process = start_git(root, *args)
    stdout, stderr = process.communicate(stdin)
    return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)


def start_git(root: Path, *args: str) -> subprocess.Popen[bytes]:
    pipe = subprocess.PIPE
    try:
        return subprocess.Popen(["git", *args], cwd=root, stdin=pipe, stdout=pipe, stderr=pipe)
    except FileNotFoundError as error:
        raise UserError("git was not found on PATH; install Git") from error


def read_output(process: subprocess.Popen[bytes], stdin: bytes = b"") -> str:
    stdout, stderr = process.communicate(stdin)
    if process.returncode != 0:
        raise UserError(f"git: {stderr.decode(errors='replace').strip()}")
    return os.fsdecode(stdout)
