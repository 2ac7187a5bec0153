import json
import os
import signal
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from charts_py.contract.processes.commands import CONFIG_VARIABLE, RUNTIME
from charts_py.contract.processes.shutdown_timing import AGENT_DRAIN_SECONDS
from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import runtime_exit_codes

ROOT = Path(__file__).parents[2]
VALID_CONFIG = "environment: lab\nregion: lab-1\n"


def test_help_shows_example_and_default_grace_period(capsys):
    with pytest.raises(SystemExit) as exit_info:
        runtime.run(["network", "--help"])
    assert exit_info.value.code == 0
    text = " ".join(capsys.readouterr().out.split())
    assert f"example: {RUNTIME} network" in text
    assert f"default: {AGENT_DRAIN_SECONDS:.0f}s" in text


@pytest.mark.slow
def test_node_agent_serves_reloads_on_sighup_and_drains_on_sigterm(tmp_path):
    (tmp_path / "dwcp.yaml").write_text(VALID_CONFIG)
    command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", "network", "--insecure"]
    command += ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--data", str(tmp_path)]
    environment = {**os.environ, CONFIG_VARIABLE: str(tmp_path / "dwcp.yaml"), "PYTHONPATH": str(ROOT)}
    agent = subprocess.Popen(command, cwd=ROOT, env=environment, stderr=subprocess.PIPE, text=True)

    def logged(event):
        return next(entry for line in agent.stderr if (entry := json.loads(line))["event"] == event)

    try:
        port = logged("serving")["admin_port"]
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/ready", timeout=20) as response:
            assert response.status == 200
        agent.send_signal(signal.SIGHUP)
        assert logged("reloaded")["what"] == "config"
        agent.send_signal(signal.SIGTERM)
        assert logged("ended")["outcome"] == "drained"
        assert agent.wait(20) == runtime_exit_codes.OK
    finally:
        agent.kill()
        agent.communicate()
