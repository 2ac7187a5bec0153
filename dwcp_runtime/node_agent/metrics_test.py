from datetime import timedelta

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.node_agent.metrics import recovery_point_samples, transfer_samples
from dwcp_runtime.node_agent.recovery_point_watcher import VmMetrics
from dwcp_runtime.node_agent.transfer_stats import TransferStats
from dwcp_runtime.transport.progress import Progress, State

PROGRESS = Progress(
    transfer="t",
    name='disk"\n.img',
    peer="two:8888",
    direction="out",
    state=State.RUNNING,
    durable=4096,
    wire=2048,
    streams=3,
    rtt=0.05,
    segments=20,
    retransmits=1,
    lost_streams=1,
    limited={"link": 2.5},
    blocks={"zstd": 4},
    block_file={"zstd": 4000},
    block_wire={"zstd": 1000},
)
ENDED = Progress(transfer="u", name="v", peer="lab-2", direction="in", state=State.FAILED, code="no-space")


def collect_samples():
    stats = TransferStats(regions={"two:8888": "lab-2", "lab-2": "lab-2"})
    stats.observe(1.0, [("t", PROGRESS), ("u", ENDED)])
    vms = [
        VmMetrics(
            vm="web 1", usable_points=3, newest=1e9, due=2e9, damaged=2, verified=9e8, unverified_since=9e8
        ),
        VmMetrics(vm="new", usable_points=0, newest=None, due=None, failure="no space"),
    ]
    all_samples = {**transfer_samples(stats), **recovery_point_samples(vms, timedelta(seconds=100))}
    for metric, samples in all_samples.items():
        assert {len(labels) for labels, _ in samples} == {len(metric.labels)}, metric.name
    return {metric.name: dict(samples) for metric, samples in all_samples.items()}


def test_transfer_metrics_are_labeled_with_peer_region():
    samples = collect_samples()
    assert samples[contract.STREAMS.name] == {("lab-2", "out"): 3}
    assert samples[contract.RTT.name] == {("lab-2",): 0.05}
    assert samples[contract.WIRE_BYTES.name] == {("lab-2", "out"): 2048, ("lab-2", "in"): 0}
    assert samples[contract.FILE_BYTES.name] == {("lab-2", "out"): 4096, ("lab-2", "in"): 0}
    assert samples[contract.BLOCK_FILE_BYTES.name] == {("out", "zstd"): 4000}
    assert samples[contract.TRANSFERS.name] == {("in", "failed", "no-space"): 1}
    assert samples[contract.LIMITED_SECONDS.name] == {("out", "link"): 2.5}


def test_vm_metrics_report_point_count_newest_time_and_due_time():
    samples = collect_samples()
    assert samples[contract.VM_RECOVERY_POINTS.name] == {("web 1",): 3, ("new",): 0}
    assert samples[contract.VM_MISSING_REASON.name] == {("new", "no space"): 1}
    assert samples[contract.VM_RECOVERY_POINT_TIME.name] == {("web 1",): 1e9}
    assert samples[contract.VM_RECOVERY_POINT_DUE.name] == {("web 1",): 2e9}


def test_verification_is_due_three_intervals_after_the_last_one():
    samples = collect_samples()
    assert samples[contract.VM_VERIFIED_TIME.name] == {("web 1",): 9e8}
    assert samples[contract.VM_VERIFICATION_DUE.name] == {("web 1",): 9e8 + 300}
    assert samples[contract.VM_DAMAGED_COPIES.name] == {("web 1",): 2, ("new",): 0}


def test_file_names_are_not_used_as_labels():
    assert "disk" not in str(collect_samples())
