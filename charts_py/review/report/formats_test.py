from charts_py.review.model import Report
from charts_py.review.report.formats import summary
from tests.fakes.reviewed_change import manifest, verdicts


def test_summary_counts_the_restarts_that_a_controller_performs():
    def objects(version):
        return [
            manifest("RedisCluster.redis.redis.opstreelabs.in", "cache", {"spec": {"env": [version]}}),
            manifest("ConfigMap", "settings", {"data": {"version": version}}),
        ]

    report = Report(verdicts=verdicts(objects("a"), objects("b")))
    assert summary(report) == "2 objects: 2 patched in place (1 then restarted by a controller)"
