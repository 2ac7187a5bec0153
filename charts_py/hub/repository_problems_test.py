import pytest

from charts_py.hub.repository_problems import comparison_problem

SOURCE = {"repoURL": "git@git.example.com:fleet.git", "targetRevision": "main", "path": "argocd"}


def problem(*, source=SOURCE, revision="a" * 40, **errors):
    status = {
        "sync": {"revision": revision, "comparedTo": {"source": SOURCE}},
        "conditions": [{"type": kind, "message": message} for kind, message in errors.items()],
    }
    metadata = {"name": "novacron-core", "namespace": "gitops"}
    return comparison_problem({"metadata": metadata, "spec": {"source": source}, "status": status}, "my hub")


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        ("error creating SSH agent: SSH_AUTH_SOCK not-specified", "Secret with a valid sshPrivateKey"),
        ("ssh: handshake failed: knownhosts: key is unknown", "cert add-ssh"),
        ("x509: certificate signed by unknown authority", "cert add-tls"),
        ('Get "https://git.example.com/authentication.git": dial tcp: no such host', "can reach"),
        ("{unexpected}", "kubectl --context 'my hub' -n gitops describe"),
    ],
)
def test_git_error_is_quoted_with_advice(error, advice):
    result = problem(ComparisonError=f"Failed to load target state: {error}")
    assert result.description.endswith(error)
    assert advice in result.advice


def test_failed_sync_or_diff_is_not_a_repository_problem():
    assert problem(SyncError="denied", ComparisonError="Failed to compare desired state") is None


def test_comparison_error_with_unknown_wording_is_not_a_success():
    assert problem(ComparisonError="The source is unreadable").description.endswith("source is unreadable")


def test_skipped_comparison_is_not_a_success():
    assert "not permitted" in problem(InvalidSpecError="repo is not permitted").description
    assert "no commit" in problem(revision="main").description


def test_changed_url_is_reported_without_its_password():
    result = problem(source={**SOURCE, "repoURL": "https://ann:secret@git.example.com/fleet.git"})
    assert "another source" in result.description
    assert "secret" not in str(result)
