from bench.acp.__main__ import reproduce_command


def test_reproduce_command_keeps_measurement_options_and_drops_local_ones():
    args = ["--write", "--wan", "/somewhere/wan", "--wan=/elsewhere", "--part", "puts", "--runs", "3"]
    assert reproduce_command(args) == "`make bench-acp BENCH_OPTIONS='--part puts --runs 3'`"
    assert reproduce_command(["--write"]) == "`make bench-acp`"
