from datetime import timedelta

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.node_agent.metrics import of_copies, of_transfers
from dwcp_runtime.node_agent.recovery_point_watcher import Figures
from dwcp_runtime.node_agent.transfer_stats import Ledger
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


def told():
    ledger = Ledger(regions={"two:8888": "lab-2", "lab-2": "lab-2"})
    ledger.observe(1.0, [("t", PROGRESS), ("u", ENDED)])
    copies = [
        Figures(vm="web 1", copies=3, newest=1e9, due=2e9, damaged=2, verified=9e8, unverified_since=9e8),
        Figures(vm="new", copies=0, newest=None, due=None),
    ]
    figures = {**of_transfers(ledger), **of_copies(copies, timedelta(seconds=100))}
    for metric, samples in figures.items():
        assert {len(labels) for labels, _ in samples} == {len(metric.labels)}, metric.name
    return {metric.name: dict(samples) for metric, samples in figures.items()}


def test_figures_arrive_under_the_peers_region():
    found = told()
    assert found[contract.STREAMS.name] == {("lab-2", "out"): 3}
    assert found[contract.RTT.name] == {("lab-2",): 0.05}
    assert found[contract.WIRE_BYTES.name] == {("lab-2", "out"): 2048, ("lab-2", "in"): 0}
    assert found[contract.FILE_BYTES.name] == {("lab-2", "out"): 4096, ("lab-2", "in"): 0}
    assert found[contract.BLOCK_FILE_BYTES.name] == {("out", "zstd"): 4000}
    assert found[contract.TRANSFERS.name] == {("in", "failed", "no-space"): 1}
    assert found[contract.LIMITED_SECONDS.name] == {("out", "link"): 2.5}


def test_each_machine_tells_how_old_its_newest_copy_is_and_may_be():
    found = told()
    assert found[contract.VM_COPIES.name] == {("web 1",): 3, ("new",): 0}
    assert found[contract.VM_COPY_TIME.name] == {("web 1",): 1e9}
    assert found[contract.VM_COPY_DUE.name] == {("web 1",): 2e9}


def test_verification_is_due_three_intervals_after_the_last_one():
    found = told()
    assert found[contract.VM_VERIFIED_TIME.name] == {("web 1",): 9e8}
    assert found[contract.VM_VERIFICATION_DUE.name] == {("web 1",): 9e8 + 300}
    assert found[contract.VM_DAMAGED_COPIES.name] == {("web 1",): 2, ("new",): 0}


def test_names_of_files_are_no_labels():
    assert "disk" not in str(told())
