from tests.harness.report import CheckError, Report, StepSkippedError


def fail():
    raise CheckError("expected 3, found 4")


def skip():
    raise StepSkippedError("your cluster has no KWOK")


def test_failed_step_skips_only_steps_that_depend_on_it():
    lines: list[str] = []
    executed: list[str] = []
    report = Report(log=lines.append)
    assert not report.step("cluster is up", fail)
    report.step("pods are ready", lambda: executed.append("pods"), needs="cluster is up")
    report.step("kubelets are simulated", skip)
    assert report.step("water is wet", lambda: executed.append("water"))
    assert executed == ["water"]
    assert "failed" in lines[0]
    assert "expected 3, found 4" in lines[0]
    summary = report.summary()
    assert "needs: cluster is up" in summary
    assert "your cluster has no KWOK" in summary
    assert summary.splitlines()[-1] == "1 passed, 1 failed, 2 skipped"
