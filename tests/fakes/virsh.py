"""A fake `virsh` that stores domains as files. It implements what `dwcp failover` and its scripts need.

The directory `$FAKE_LIBVIRT` has each domain's XML under its name, and a record of the calls. On the call
whose number is in the file `last`, this program kills the process whose ID is in the file `pid`.
"""

import fcntl
import os
import re
import shlex
import signal
import sys
import uuid
from pathlib import Path

STATE_DIR = Path(os.environ["FAKE_LIBVIRT"])
SOURCE_FILE = re.compile("<source file=['\"]([^'\"]+)")


class VirshError(Exception):
    pass


def find_domain(name):
    """Return the XML file of the domain with this name or UUID."""
    for path in STATE_DIR.glob("*.xml"):
        if path.stem == name or f"<uuid>{name}</uuid>" in path.read_text():
            return path
    raise VirshError(f"failed to get domain '{name}'")


def define(file):
    text = Path(file).read_text()
    name = re.search("<name>(.*?)</name>", text)[1]
    if "<uuid>" not in text:
        text = text.replace("</name>", f"</name><uuid>{uuid.uuid4()}</uuid>", 1)
    domain_uuid = re.search("<uuid>(.*?)</uuid>", text)[1]
    for path in STATE_DIR.glob("*.xml"):
        if (path.stem == name) != (f"<uuid>{domain_uuid}</uuid>" in path.read_text()):
            raise VirshError(f"domain '{path.stem}' already exists")
    # This program dies with the start script of a killed failover. libvirtd never keeps half a definition.
    draft = STATE_DIR / f"{name}.new"
    draft.write_text(text)
    draft.replace(STATE_DIR / f"{name}.xml")


def start(name):
    path = find_domain(name)
    if missing := [each for each in SOURCE_FILE.findall(path.read_text()) if not Path(each).exists()]:
        raise VirshError(f"Cannot access storage file '{missing[0]}'")
    if path.with_suffix(".on").exists():
        raise VirshError("Domain is already active")
    path.with_suffix(".on").touch()
    with (STATE_DIR / "started").open("a") as file:
        file.write(f"{path.stem}\n")


def run(command, *args):
    options = [word for word in args if word.startswith("--")]
    args = [word for word in args if word not in options]
    match command:
        case "list" if "--name" in options:
            return "\n".join(path.stem for path in sorted(STATE_DIR.glob("*.xml")))
        case "help":
            return "--keep-nvram"
        case "list":
            texts = [path.read_text() for path in sorted(STATE_DIR.glob("*.xml"))]
            return "\n".join(re.search("<uuid>(.*?)</uuid>", text)[1] for text in texts)
        case "domstate":
            return "running" if find_domain(args[0]).with_suffix(".on").exists() else "shut off"
        case "dumpxml":
            return find_domain(args[0]).read_text()
        case "define":
            define(args[0])
        case "undefine":
            find_domain(args[0]).unlink()
        case "start":
            start(args[0])
        case "autostart":
            find_domain(args[0]).with_suffix(".autostart").touch()
        case "dominfo" | "qemu-agent-command":
            find_domain(args[0])
        case "net-list":
            return "default"
        case "domcapabilities":
            return "<value>efi</value>"
        case "echo":
            return " ".join(args)
        case _:
            raise VirshError(f"unknown command: '{command}'")
    return ""


def main():
    with (STATE_DIR / "calls").open("ab") as calls:
        calls.write(b".")
        number = calls.tell()
    last = STATE_DIR / "last"
    if last.exists() and int(last.read_text()) == number:
        os.kill(int((STATE_DIR / "pid").read_text()), signal.SIGKILL)
    args = sys.argv[1:]
    commands = [args]
    if args[0] == "--quiet":
        commands = [shlex.split(each) for each in args[1].split("; ")]
    code = 0
    for command in commands:
        try:
            if command[:2] == ["echo", "--err"]:
                print(f"error: {command[2]}", file=sys.stderr, flush=True)
            else:
                with (STATE_DIR / "lock").open("w") as lock:
                    # Serialize the commands, as libvirtd does.
                    fcntl.flock(lock, fcntl.LOCK_EX)
                    print(run(*command), flush=True)
        except VirshError as error:
            code = 1
            print(f"error: {error}", file=sys.stderr, flush=True)
    return code


sys.exit(main())
