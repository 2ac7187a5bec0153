import signal
import subprocess
import sys

SLOW_NAME_SERVICE = """
import asyncio, time
from concurrent.futures import ThreadPoolExecutor
from dwcp_runtime.cli import dwcp, tls_options

resolver = ThreadPoolExecutor()

async def dial(*where, **how):
    print("asking", flush=True)
    await asyncio.get_running_loop().run_in_executor(resolver, time.sleep, 60)

tls_options.dial = dial
dwcp.enter()
"""


def test_an_interrupted_command_does_not_wait_for_a_name_service_that_does_not_answer(tmp_path):
    (tmp_path / "disk.img").write_bytes(b"disk")
    words = ["send", str(tmp_path / "disk.img"), "127.0.0.1:1/x", "--insecure"]
    command = [sys.executable, "-c", SLOW_NAME_SERVICE, *words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as sending:
        assert sending.stdout.readline() == "asking\n"
        sending.send_signal(signal.SIGINT)
        try:
            _, said = sending.communicate(timeout=30)
        finally:
            sending.kill()
    assert sending.returncode == 130
    assert "run the command again to resume" in said


def test_a_command_reads_nothing_of_the_others():
    listing = "import sys; from dwcp_runtime.cli import dwcp; dwcp.main(['ls', '']); print(*sys.modules)"
    ran = subprocess.run([sys.executable, "-c", listing], capture_output=True, text=True, check=True)
    assert "dwcp_runtime.cli.files.remote_directory" in ran.stdout.split()
    assert "dwcp_runtime.transport.send.sender" not in ran.stdout.split()
