import signal
import subprocess
import sys

SLOW_DNS_SCRIPT = """
import asyncio, time
from concurrent.futures import ThreadPoolExecutor
from dwcp_runtime.cli import dwcp
from dwcp_runtime.cli.shared import tls_options

resolver = ThreadPoolExecutor()

async def dial(*where, **how):
    print("asking", flush=True)
    await asyncio.get_running_loop().run_in_executor(resolver, time.sleep, 60)

tls_options.dial = dial
dwcp.enter()
"""


def test_interrupted_command_does_not_wait_for_hung_dns_lookup(tmp_path):
    (tmp_path / "disk.img").write_bytes(b"disk")
    argv = ["send", str(tmp_path / "disk.img"), "127.0.0.1:1/x", "--insecure"]
    command = [sys.executable, "-c", SLOW_DNS_SCRIPT, *argv]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "asking\n"
        process.send_signal(signal.SIGINT)
        try:
            _, stderr = process.communicate(timeout=30)
        finally:
            process.kill()
    assert process.returncode == 130
    assert "run the command again to resume" in stderr


def test_command_does_not_import_the_modules_of_other_commands():
    script = "import sys; from dwcp_runtime.cli import dwcp; dwcp.main(['ls', '']); print(*sys.modules)"
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert "dwcp_runtime.cli.files.remote_directory" in result.stdout.split()
    assert "dwcp_runtime.transport.send.sender" not in result.stdout.split()


def test_command_collects_garbage_except_in_its_modules():
    script = (
        "import gc; from dwcp_runtime.cli import dwcp; "
        "dwcp.program.run = lambda *_: print(gc.isenabled(), gc.get_freeze_count() > 1000, flush=True) or 0; "
        "dwcp.enter()"
    )
    result = subprocess.run([sys.executable, "-c", script, "ls"], capture_output=True, text=True, check=True)
    assert result.stdout == "True True\n"
