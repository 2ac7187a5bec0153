"""`novacron synth --watch` with editors, signals, other runs and apps that misbehave."""

import os
import re
import signal
import textwrap
from pathlib import Path

import pytest
import yaml

from bench.measure import resident_bytes
from charts_py.output.run_lock import run_lock
from charts_py.synth.parallelism import MIN_REGIONS_PER_PROCESS
from tests.fakes.team_fleet import fleet_file
from tests.fakes.watch_session import TIMEOUT_SECONDS, save, watching
from tests.harness.wait import wait_until
from tests.in_process_cli import novacron, novacron_output
from tests.repository import ROOT, Repository

SETTINGS = "fleet/manifests/lab/one/settings.yaml"


def config_map(value, name="settings"):
    return (
        f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: default}}\n"
        f"data: {{value: '{value}'}}\n"
    )


@pytest.fixture
def fleet(tmp_path):
    root = tmp_path / "my fleet"
    save(root / "fleet/lab.yaml", fleet_file())
    save(root / SETTINGS, config_map(0))
    return Repository(root=root)


def generated_value(fleet, name="settings"):
    (file,) = fleet.root.glob(f"generated/lab/one/**/ConfigMap_default_{name}.yaml")
    return re.search(r"value: \W?(\w+)", file.read_text())[1]


def write_app(fleet, *statements):
    head = "import os\nfrom pathlib import Path\nimport cdk8s, jsii\nfrom charts_py import RegionApp\n"
    body = "\n".join(["app = RegionApp(region)", *statements, "return app\n"])
    save(fleet.root / "fleet/app/main.py", f"{head}def build(region):\n{textwrap.indent(body, '    ')}")


def wait(description, probe):
    return wait_until(description, probe, seconds=TIMEOUT_SECONDS, interval=0.002)


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_watch_refuses_forget_removed_and_a_directory_without_a_fleet(fleet, tmp_path):
    assert "cannot be combined" in novacron(fleet, "synth", "--watch", "--forget-removed").stderr
    result = novacron(Repository(root=tmp_path), "synth", "--watch")
    assert result.returncode == 2
    assert "has no fleet/ directory" in result.stderr


@pytest.mark.slow
def test_each_run_prints_one_line_and_ctrl_c_leaves_nothing_behind(fleet, tmp_path):
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    with watching(fleet.root, options=(), TMPDIR=str(temporary)) as session:
        assert re.fullmatch(r"\d\d:\d\d:\d\d Generated .* created\)\. \[.* s\]", session.next_line())
        save(fleet.root / SETTINGS, config_map(1))
        assert re.search(rf" {SETTINGS} changed\. .*\(1 updated\)", session.next_line())
        save(fleet.root / SETTINGS, config_map(1).replace("\ndata:", "\ndate:"))
        assert re.search(rf" error: {SETTINGS}:\d+:\d+: schema: .*unknown fields", session.next_line())
        save(fleet.root / "fleet/lab.yaml", fleet_file() + "first: 1\nsecond: 2\n")
        assert re.search(r" error: fleet/lab.yaml:\d+:1: first: .*\(and 1 more;", session.next_line())
        processes = session.descendants()
        assert session.interrupt() == 130
        assert "Traceback" not in session.errors()
    wait("the worker and Node.js exit", lambda: not any(map(is_running, processes)))
    assert generated_value(fleet) == "1"
    assert not list(temporary.iterdir())


def save_in_place(file, text):
    file.write_text(text)


def save_with_backup(file, text):
    """Save as Vim does."""
    file.with_name(f".{file.name}.swp").write_text(text)
    file.with_name("4913").touch()
    file.with_name("4913").unlink()
    backup = file.rename(file.with_name(f"{file.name}~"))
    file.write_text(text)
    backup.unlink()


def save_with_old_time(file, text):
    status = file.stat()
    file.write_text(text)
    os.utime(file, ns=(status.st_atime_ns, status.st_mtime_ns))


@pytest.mark.slow
def test_each_save_causes_one_run_that_rebuilds_only_its_region(fleet):
    with watching(fleet.root) as session:
        assert session.next_run()["built"] == 3
        processes = session.descendants()
        for value, saver in enumerate([save, save_in_place, save_with_backup, save_with_old_time, save], 1):
            saver(fleet.root / SETTINGS, config_map(value))
            run = session.next_run()
            assert SETTINGS in run["changed"]
            assert run["built"] == 1
            assert generated_value(fleet) == str(value)
        assert session.descendants() == processes


@pytest.mark.slow
def test_run_waits_for_another_synth_and_includes_an_edit_made_meanwhile(fleet):
    with watching(fleet.root) as session:
        session.next_run()
        with run_lock(fleet.root / ".novacron/lock", report=print):
            save(fleet.root / SETTINGS, config_map(1))
            wait("the run waits", lambda: "waiting for another novacron run" in session.errors())
            save(fleet.root / SETTINGS, config_map(2))
            assert generated_value(fleet) == "0"
        assert session.next_run()["exit_code"] == 0
        assert generated_value(fleet) == "2"
        novacron_output(fleet, "synth", "--check")


@pytest.mark.slow
def test_node_that_dies_between_runs_is_replaced(fleet):
    with watching(fleet.root) as session:
        session.next_run()
        os.kill(session.descendants()[-1], signal.SIGKILL)
        save(fleet.root / SETTINGS, config_map(1))
        assert session.next_run()["exit_code"] == 0
        assert generated_value(fleet) == "1"


@pytest.mark.slow
def test_ctrl_c_during_the_write_completes_the_manifests(fleet):
    save(fleet.root / SETTINGS, "---\n".join(config_map(0, f"name-{number}") for number in range(500)))
    with watching(fleet.root) as session:
        wait("the write starts", (fleet.root / "generated").exists)
        assert session.interrupt() == 130
        assert "Traceback" not in session.errors()
    assert not list(fleet.root.rglob(".novacron-tmp-*"))
    novacron_output(fleet, "synth", "--check")


@pytest.mark.slow
def test_run_that_an_edit_outdates_writes_nothing(fleet, tmp_path):
    started, released = tmp_path / "started", tmp_path / "released"
    # The shell hides both files from the supervisor.
    write_app(
        fleet,
        f'os.system(\'touch "{started}"; until test -e "{released}"; do sleep 0.01; done\')',
    )
    with watching(fleet.root) as session:
        wait("the app runs", started.exists)
        save(fleet.root / SETTINGS, config_map(1))
        released.touch()
        run = session.next_run()
        assert (run["changed"], run["updated"], generated_value(fleet)) == ([SETTINGS], [], "1")


@pytest.mark.slow
def test_worker_that_hangs_exits_if_the_supervisor_is_killed(fleet):
    os.mkfifo(fleet.root / "pipe")
    write_app(fleet, "Path('started').touch()", "cdk8s.Yaml.load('pipe')")
    with watching(fleet.root) as session:
        wait("the app runs", (fleet.root / "started").exists)
        processes = session.descendants()
        session.process.kill()
        wait("the worker and Node.js exit", lambda: not any(map(is_running, processes)))


@pytest.mark.long(seconds=20)
def test_watch_survives_an_app_that_exits_or_kills_or_hangs_node(fleet):
    write_app(fleet, "os._exit(9)")
    with watching(fleet.root) as session:
        assert "exited unexpectedly (exit code 9)" in session.next_run()["error"]
        write_app(fleet, "jsii.kernel.provider._process.stop()", "cdk8s.Chart(app, 'shop')")
        assert session.next_run()["exit_code"] == 2
        os.mkfifo(fleet.root / "pipe")
        write_app(fleet, "Path('started').touch()", "cdk8s.Yaml.load('pipe')")
        wait("the app runs", (fleet.root / "started").exists)
        processes = session.descendants()
        write_app(fleet)
        assert session.next_run()["exit_code"] == 0
        assert not any(map(is_running, processes))


@pytest.mark.long(seconds=15)
def test_state_that_an_app_leaves_in_its_process_does_not_reach_the_next_run(fleet):
    write_app(fleet, "cdk8s.left_by_app = True")
    with watching(fleet.root) as session:
        assert session.next_run()["exit_code"] == 0
        write_app(fleet, "assert not hasattr(cdk8s, 'left_by_app')")
        assert session.next_run()["exit_code"] == 0


@pytest.mark.long(seconds=15)
def test_app_that_rewrites_files_in_its_directory_does_not_cause_endless_runs(fleet):
    write_app(
        fleet,
        "Path('fleet/app/log').write_text(str(os.getpid()))",
        "os.system('echo same > fleet/app/dependency')",
    )
    with watching(fleet.root) as session:
        assert session.next_run()["exit_code"] == 0
        save(fleet.root / SETTINGS, config_map(1))
        assert session.next_run()["changed"].count(SETTINGS) == 1
        assert generated_value(fleet) == "1"


@pytest.mark.long(seconds=10)
def test_base_of_a_kustomization_outside_the_fleet_is_watched(fleet):
    save(fleet.root / "fleet/manifests/lab/blog/kustomization.yaml", "resources: [../../../../base]")
    save(fleet.root / "base/kustomization.yaml", "resources: [blog.yaml]")
    save(fleet.root / "base/blog.yaml", config_map(0, "blog"))
    with watching(fleet.root, PATH=f"{ROOT / '.novacron/bin'}{os.pathsep}{os.environ['PATH']}") as session:
        assert session.next_run()["exit_code"] == 0
        save(fleet.root / "base/blog.yaml", config_map(1, "blog"))
        assert session.next_run()["changed"] == ["base/blog.yaml"]
        assert generated_value(fleet, "blog") == "1"


@pytest.mark.long(seconds=10)
def test_input_of_a_kustomization_in_a_hidden_directory_is_watched(fleet):
    hidden = "fleet/manifests/lab/blog/.config/blog.yaml"
    save(fleet.root / "fleet/manifests/lab/blog/kustomization.yaml", "resources: [.config/blog.yaml]")
    save(fleet.root / hidden, config_map(0, "blog"))
    with watching(fleet.root, PATH=f"{ROOT / '.novacron/bin'}{os.pathsep}{os.environ['PATH']}") as session:
        assert session.next_run()["exit_code"] == 0
        save(fleet.root / hidden, config_map(1, "blog"))
        assert session.next_run()["changed"] == [hidden]
        assert generated_value(fleet, "blog") == "1"


@pytest.mark.long(seconds=40)
def test_memory_stays_flat_over_200_edits(tmp_path):
    original = (ROOT / "tests/fakes/two_teams/fleet/lab.yaml").read_text()
    save(tmp_path / "fleet/lab.yaml", original)
    total_megabytes = []
    with watching(tmp_path) as session:
        session.next_run()
        for number in range(200):
            patch = f"  patches: {{Deployment/novacron-api: {{spec: {{minReadySeconds: {number + 100}}}}}}}"
            save(tmp_path / "fleet/lab.yaml", original.replace("defaults:", f"defaults:\n{patch}"))
            run = session.next_run()
            assert run.get("updated"), run
            pids = [session.process.pid, *session.descendants()]
            total_megabytes.append(sum(map(resident_bytes, pids)) // 10**6)
    print("resident MB after every tenth edit:", total_megabytes[::10])
    assert max(total_megabytes[100:]) < max(total_megabytes[:100]) * 1.1


@pytest.mark.slow
def test_fleet_that_synth_builds_in_workers_gets_the_same_manifests(fleet):
    regions = [{"name": "one"}, *({"name": f"r{number}"} for number in range(2 * MIN_REGIONS_PER_PROCESS))]
    save(fleet.root / "fleet/lab.yaml", yaml.safe_dump({**yaml.safe_load(fleet_file()), "regions": regions}))
    with watching(fleet.root) as session:
        assert session.next_run()["exit_code"] == 0
        save(fleet.root / SETTINGS, config_map(1))
        assert session.next_run()["built"] == 1
    assert generated_value(fleet) == "1"
    novacron_output(fleet, "synth", "--check")


@pytest.mark.slow
def test_check_reports_each_edit_and_writes_nothing(fleet):
    novacron_output(fleet, "synth")
    with watching(fleet.root, options=("--json", "--check")) as session:
        assert session.next_run()["exit_code"] == 0
        for value, exit_code in ((1, 1), (0, 0)):
            save(fleet.root / SETTINGS, config_map(value))
            assert session.next_run()["exit_code"] == exit_code
            assert generated_value(fleet) == "0"


@pytest.mark.slow
def test_environment_option_writes_only_that_environment(fleet):
    save(fleet.root / "fleet/other.yaml", "environment: other\nruntime: false\nregions: [{name: far}]\n")
    save(fleet.root / "fleet/manifests/other/settings.yaml", config_map(0))
    with watching(fleet.root, options=("--json", "--environment", "lab")) as session:
        assert session.next_run()["exit_code"] == 0
        save(fleet.root / SETTINGS, config_map(1))
        assert session.next_run()["exit_code"] == 0
    assert generated_value(fleet) == "1"
    assert not (fleet.root / "generated/other").exists()
