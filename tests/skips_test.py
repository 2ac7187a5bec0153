from tests import skips


def test_skipped_test_that_passes_in_another_run_is_not_reported(tmp_path):
    log = tmp_path / "log"
    skips.append(log, {"copy": "needs rsync", "boot": "needs KVM"})
    skips.append(log, {}, passed=["copy"])
    assert skips.read(log) == {"boot": "needs KVM"}


def test_nested_run_does_not_get_the_log(tmp_path, monkeypatch):
    monkeypatch.setenv(skips.VARIABLE, str(tmp_path))
    assert skips.claim_log() == tmp_path
    assert skips.claim_log() is None
