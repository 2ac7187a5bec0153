"""What the kernel lets a container have."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from charts_py.contract.processes.agent_memory import PROCESSORS
from dwcp_runtime.process import memory, processors


@pytest.fixture
def groups(tmp_path):
    """Makes a tree of control groups, and gives what leads to it."""

    def make(own, files):
        (tmp_path / "own").write_text(own)
        for name, text in files.items():
            (tmp_path / "groups" / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / "groups" / name).write_text(text)
        return tmp_path / "own", tmp_path / "groups"

    return make


@pytest.mark.parametrize(
    ("own", "files", "limit"),
    [
        ("0::/\n", {"memory.max": "536870912\n"}, 536870912),
        ("0::/\n", {"memory.max": "max\n"}, None),
        ("0::/a/b\n", {"a/memory.max": "100\n", "a/b/memory.max": "max\n"}, 100),
        ("3:memory:/pod\n", {"memory/memory.limit_in_bytes": "700\n"}, 700),
        ("3:memory:/\n", {"memory/memory.limit_in_bytes": "9223372036854771712\n"}, None),
        ("", {}, None),
    ],
)
def test_the_memory_of_a_container_is_the_lowest_limit_around_it(groups, own, files, limit):
    assert memory.limit(*groups(own, files)) == limit


@pytest.mark.parametrize(
    ("own", "files", "kills"),
    [
        ("0::/\n", {"memory.events": "low 0\noom 7\noom_kill 3\noom_group_kill 0\n"}, 3),
        ("0::/a\n", {"memory.events": "oom_kill 9\n", "a/memory.events": "oom_kill 0\n"}, 0),
        ("3:memory:/pod\n", {"memory/memory.oom_control": "under_oom 0\noom_kill 2\n"}, 2),
        ("0::/\n", {"memory.events": "oom 7\n"}, None),
        ("", {}, None),
    ],
)
def test_the_kernel_says_how_often_memory_was_short_in_the_own_group(groups, own, files, kills):
    assert memory.kills(*groups(own, files)) == kills


@pytest.mark.parametrize(
    ("own", "files", "limits"),
    [
        ("0::/\n", {"cpu.max": "250000 100000\n"}, [3]),
        ("0::/\n", {"cpu.max": "max 100000\n"}, []),
        ("0::/kubepods/pod7/c1\n", {"cpu.max": "50000 100000\n"}, [1]),
        ("0::/a/b\n", {"a/cpu.max": "400000 100000\n", "a/b/cpu.max": "800000 100000\n"}, [4, 8]),
        (
            "4:cpu,cpuacct:/pod\n3:memory:/pod\n",
            {"cpu,cpuacct/pod/cpu.cfs_quota_us": "200000\n", "cpu,cpuacct/pod/cpu.cfs_period_us": "100000\n"},
            [2],
        ),
        ("4:cpu:/\n", {"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, []),
        ("", {}, []),
    ],
)
def test_the_processors_of_a_container_are_found(groups, own, files, limits):
    assert sorted(processors.quotas(*groups(own, files))) == limits


def test_a_process_that_is_bound_to_one_processor_uses_one():
    code = "import os; os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})\n"
    code += "from dwcp_runtime.process import processors; print(processors.usable())"
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[2])}
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, env=environment
    )
    assert done.stdout.strip() == "1"


def test_no_more_are_used_than_the_agents_memory_is_reckoned_for(monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: set(range(96)))
    processors.usable.cache_clear()
    assert processors.usable() <= PROCESSORS
    processors.usable.cache_clear()
