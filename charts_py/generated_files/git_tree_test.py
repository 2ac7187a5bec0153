import subprocess

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.generated_files.git_tree import GitComparison
from charts_py.inputs.git import resolve_base


@pytest.fixture
def repository(tmp_path):
    """Create a fleet in a subdirectory of a Git repository, with a feature branch checked out."""
    root = tmp_path / "infra"
    (root / "generated/a").mkdir(parents=True)
    (root / "argocd").mkdir()
    for name in ("stays", "changes", "goes"):
        (root / f"generated/a/{name}.yaml").write_text(name)
    git(tmp_path, "init", "-q", "-b", "main")
    commit(tmp_path)
    git(tmp_path, "switch", "-q", "-c", "work")
    return root


def git(directory, *args):
    subprocess.run(["git", *args], cwd=directory, check=True, capture_output=True)


def commit(directory):
    git(directory, "add", "-A")
    git(directory, "-c", "user.name=x", "-c", "user.email=x@x", "commit", "-q", "-m", "x")


def changed_files(root, base):
    return {file.path: (file.old, file.new) for file in GitComparison(root, base).files()}


def test_comparison_covers_commits_edits_and_untracked_files_since_the_merge_base(repository):
    directory = repository / "generated/a"
    (directory / "goes.yaml").unlink()
    commit(repository)
    (directory / "changes.yaml").write_text("changed")
    (directory / "new é.yaml").write_text("new")
    assert changed_files(repository, resolve_base(repository, None)) == {
        "generated/a/changes.yaml": (b"changes", b"changed"),
        "generated/a/goes.yaml": (b"goes", None),
        "generated/a/new é.yaml": (None, b"new"),
    }


def test_uncommitted_merge_of_the_main_branch_is_not_part_of_the_change(repository):
    (repository / "generated/a/ours.yaml").write_text("ours")
    commit(repository)
    git(repository, "checkout", "-q", "main")
    (repository / "generated/a/theirs.yaml").write_text("theirs")
    commit(repository)
    git(repository, "checkout", "-q", "-")
    git(repository, "-c", "user.name=x", "-c", "user.email=x@x", "merge", "--no-commit", "main")
    assert list(changed_files(repository, resolve_base(repository, None))) == ["generated/a/ours.yaml"]


def test_unknown_base_commit_is_named_in_the_error(repository):
    with pytest.raises(UserError, match="no such commit: nowhere"):
        resolve_base(repository, "nowhere")


def test_directory_outside_git_is_rejected(tmp_path):
    with pytest.raises(UserError, match="is not in a Git repository, or the repository has no commits"):
        resolve_base(tmp_path, None)


def test_repository_without_main_branch_requires_an_explicit_base(repository):
    git(repository, "branch", "-D", "main")
    with pytest.raises(UserError, match="name a commit"):
        resolve_base(repository, None)


def test_root_without_a_fleet_is_rejected_instead_of_reported_unchanged(repository):
    (repository / "generated/a/changes.yaml").write_text("changed")
    with pytest.raises(UserError, match="--root"):
        changed_files(repository.parent, resolve_base(repository, None))
