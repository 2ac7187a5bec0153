"""Figures that transfers have given, and what the page says of them."""

import pytest

from bench.dwcp import delta_transfer, formatting, raw_throughput, workloads
from bench.dwcp.__main__ import PARTS
from bench.dwcp.delta_transfer import DELTAS, OURS, SecondVersion
from bench.dwcp.raw_throughput import OTHERS, OnLine
from bench.dwcp.report import page
from bench.dwcp.tools.iperf3 import Flow
from bench.dwcp.transfer import Runs, Transfer
from bench.dwcp.wan_link import MATRIX, Profile
from bench.measure import Run

SIZE = 1_000_000_000
NAMES = {name: part.measures for name, part in PARTS.items()}


def took(wall, *, wire=0, cpu=(1, 1), peak=1, cut=False, said=""):
    sender, receiver = (Run(wall_s=wall, cpu_s=each, peak_bytes=peak, cut=cut) for each in cpu)
    return Transfer(size=SIZE, sender=sender, receiver=receiver, wire_bytes=wire, said=said)


def runs(*outcomes, tool="dwcp (TLS)"):
    return Runs(
        tool=tool, outcomes=[each if isinstance(each, Transfer | str) else took(each) for each in outcomes]
    )


def reached(found):
    return [verdict.reached for verdict in found.verdicts]


def on_line(loss, outcome, *rates, profile=None):
    """`rates` are those of iperf3, with one stream more each."""
    flows = [Flow(number, rate, "bbr") for number, rate in enumerate(rates, 1)]
    others = [Runs(tool=tool.name) for tool in OTHERS]
    return OnLine(profile=profile or Profile(200, 50, loss), ours=runs(outcome), others=others, flows=flows)


def test_a_run_that_was_ended_gives_a_bound_and_several_their_extremes():
    assert formatting.rates(runs(took(80, cut=True))) == "< 100"
    assert formatting.rates(runs(8, 16, 80)) == "500 (100-1000)"


def test_what_ours_said_last_counts_and_other_lines_are_passed_over():
    said = '{"streams": 1}\nsome warning\n{"streams": 4, "elapsed": 2.0}\nend of it\n'
    assert formatting.own_words(runs(took(3, said=said), took(3, said="nothing")), "streams") == "4, ?"


def test_a_failure_is_told_even_where_other_runs_went_well():
    assert formatting.failures([runs(1, "failed: boom", tool="x")]).endswith("- x: failed: boom")


@pytest.mark.parametrize(
    ("loss", "wall", "reached", "close"),
    [
        (1e-3, 11.1, True, True),
        (1e-3, 11.2, False, True),
        (1e-3, 11.9, False, False),
        (1e-3, 10.4, True, False),
        (1e-2, 12.4, True, True),
        (1e-2, 12.6, False, True),
    ],
)
def test_nine_tenths_are_asked_for_up_to_a_loss_of_a_thousandth_and_eight_above(loss, wall, reached, close):
    # The best flow takes ten seconds for the file.
    found = on_line(loss, wall, SIZE / 20, SIZE / 10)
    assert (found.verdict.reached, found.is_close) == (reached, close)


def test_a_stream_count_that_ran_several_times_counts_by_its_median():
    flows = [Flow(1, SIZE / seconds, "bbr") for seconds in (10, 5, 8)]
    found = OnLine(profile=MATRIX[0], ours=runs(10), others=(), flows=flows)
    assert [flow.rate for flow in found.counts] == [SIZE / 8]
    assert found.share == pytest.approx(0.8)


def test_a_transfer_of_ours_that_fails_loses_and_a_missing_iperf3_says_nothing():
    failed = "failed: x"
    lines = [on_line(0, failed, 1.0), on_line(0, took(1, cut=True), 1.0), on_line(0, 1)]
    assert [on.verdict.reached for on in lines] == [False, False, None]


def test_one_line_that_loses_loses_for_all_and_is_named():
    found = raw_throughput.section([on_line(0, 10, SIZE / 10), on_line(1e-4, 20, SIZE / 10)], [], 7)
    (verdict,) = found.verdicts
    assert verdict.reached is False
    assert "1 of 2" in verdict.figures
    assert "loss 0.0001 (50%)" in verdict.figures


def way(ours, *others, patch=None):
    names = [OURS[0].name, DELTAS[0].name, "scp", "borg"]
    outcomes = (ours, patch or took(9, wire=100), *others)
    found = [runs(each, tool=name) for name, each in zip(names, outcomes, strict=False)]
    return SecondVersion(title="x", size=SIZE, changed=0, runs=found)


def test_a_tenth_more_bytes_than_the_patch_is_still_reached():
    assert [way(took(5, wire=wire)).verdicts[0].reached for wire in (110, 111)] == [True, False]


def test_every_other_tool_has_to_be_slower_and_one_that_was_ended_is():
    missing = "scp: not found here"
    for others, word in (((), True), ((4,), False), ((took(240, cut=True),), True), ((missing,), None)):
        assert way(5, *others).verdicts[1].reached is word
    assert "scp, 4.00 s" in way(5, 4).verdicts[1].figures
    assert "no figure of scp" in way(5, missing).verdicts[1].figures


def test_ours_and_the_tools_that_come_close_or_win_run_again_and_without_one_nobody_does():
    assert way(5, 6, 4).close() == [OURS[0].name, "scp", "borg"]
    assert way(5, 7, "not found").close() == []


@pytest.mark.parametrize(
    ("plain", "cpu", "scp", "wanted"), [(0.9, (1.6, 1.0), 3, True), (1.1, (1.0, 1.7), 1, False)]
)
def test_loopback_is_judged_by_rate_by_the_busier_core_and_by_scp(plain, cpu, scp, wanted):
    outcomes = {"dwcp --insecure": took(plain), "dwcp (TLS)": took(2, cpu=cpu), "scp": took(scp)}
    found = workloads.of_loopback(SIZE, [runs(each, tool=tool) for tool, each in outcomes.items()])
    assert reached(found) == [wanted] * 4


@pytest.mark.parametrize(("peak", "wanted"), [(109, True), (200, False)])
def test_memory_may_not_grow_with_the_file(peak, wanted):
    found = {1 << 30: runs(took(1, peak=100)), 8 << 30: runs(took(1, peak=peak))}
    assert reached(workloads.of_memory(found)) == [wanted, wanted]


@pytest.mark.parametrize(("wall", "wanted"), [(10.4, True), (10.6, False)])
def test_the_choice_of_levels_loses_only_beyond_the_noise_of_two_runs(wall, wanted):
    found = workloads.Encoded("loopback", "text", SIZE, chosen=runs(wall), raw=runs(10))
    assert reached(workloads.of_encoder([found])) == [wanted]


def test_behind_a_balancer_the_worst_region_counts():
    found = [runs(took(wall, wire=100)) for wall in (10.0, 10.1, 10.2, 10.6)]
    assert reached(workloads.of_balancer(SIZE, found)) == [True, False]


def test_a_page_of_a_part_says_what_is_not_in_it():
    some = raw_throughput.section([on_line(0, 10, profile=profile) for profile in MATRIX[:4]], [], 7)
    text = page(NAMES, {"raw": some}, [], "about")
    assert "of a part: 20 of 24 lines, second versions of an image, a qcow2 image, loopback" in text


def nightly(ours):
    return {"nightly": workloads.of_nightly([runs(ours), runs(3, tool="rsync")])}


def test_a_part_that_is_measured_again_changes_its_own_section_and_goals_only():
    ways = delta_transfer.section([way(5)])
    old = page(NAMES, {"image": ways, **nightly(9)}, [], "then")
    new = page(NAMES, nightly(2), [], "now", old)
    assert "## The second version" in new
    assert ("9.00 s; the" in old, "9.00 s; the" in new, "2.00 s; the" in new) == (True, False, True)
    assert new.count("a nightly job: never slower") == new.count("## A nightly job") == 1
    assert new.count("## How it was measured") == 1
