from tests.harness.report import CheckError, NotRunError, Report


def fail():
    raise CheckError("expected 3, found 4")


def skip():
    raise NotRunError("your cluster has no KWOK")


def test_a_run_goes_on_after_a_failed_step_but_for_those_that_need_it():
    lines: list[str] = []
    acted: list[str] = []
    report = Report(say=lines.append)
    assert not report.step("cluster is up", fail)
    report.step("pods are ready", lambda: acted.append("pods"), needs="cluster is up")
    report.step("kubelets are played", skip)
    assert report.step("water is wet", lambda: acted.append("water"))
    assert acted == ["water"]
    assert "failed" in lines[0]
    assert "expected 3, found 4" in lines[0]
    summary = report.summary()
    assert "needs: cluster is up" in summary
    assert "your cluster has no KWOK" in summary
    assert summary.splitlines()[-1] == "1 passed, 1 failed, 2 skipped"
