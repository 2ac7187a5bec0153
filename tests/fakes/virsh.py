"""`virsh` of a host whose machines are files: as much of it as `dwcp recover` and its commands need.

In the folder FAKE_LIBVIRT lie definitions by name, and what was done. With the call whose number is in
`last`, it kills the process of `pid`.
"""

import fcntl
import os
import re
import shlex
import signal
import sys
import uuid
from pathlib import Path

HOST = Path(os.environ["FAKE_LIBVIRT"])
NEEDED = re.compile("<source file=['\"]([^'\"]+)")


class RefusedError(Exception):
    pass


def found(name):
    """Its definition, by name or UUID."""
    for path in HOST.glob("*.xml"):
        if path.stem == name or f"<uuid>{name}</uuid>" in path.read_text():
            return path
    raise RefusedError(f"failed to get domain '{name}'")


def define(file):
    text = Path(file).read_text()
    name = re.search("<name>(.*?)</name>", text)[1]
    if "<uuid>" not in text:
        text = text.replace("</name>", f"</name><uuid>{uuid.uuid4()}</uuid>", 1)
    own = re.search("<uuid>(.*?)</uuid>", text)[1]
    for path in HOST.glob("*.xml"):
        if (path.stem == name) != (f"<uuid>{own}</uuid>" in path.read_text()):
            raise RefusedError(f"domain '{path.stem}' already exists")
    (HOST / f"{name}.xml").write_text(text)


def start(name):
    path = found(name)
    if missing := [each for each in NEEDED.findall(path.read_text()) if not Path(each).exists()]:
        raise RefusedError(f"Cannot access storage file '{missing[0]}'")
    if path.with_suffix(".on").exists():
        raise RefusedError("Domain is already active")
    path.with_suffix(".on").touch()
    with (HOST / "started").open("a") as file:
        file.write(f"{path.stem}\n")


def run(command, *words):
    options = [word for word in words if word.startswith("--")]
    words = [word for word in words if word not in options]
    match command:
        case "list" if "--name" in options:
            return "\n".join(path.stem for path in sorted(HOST.glob("*.xml")))
        case "help":
            return "--keep-nvram"
        case "list":
            texts = [path.read_text() for path in sorted(HOST.glob("*.xml"))]
            return "\n".join(re.search("<uuid>(.*?)</uuid>", text)[1] for text in texts)
        case "domstate":
            return "running" if found(words[0]).with_suffix(".on").exists() else "shut off"
        case "dumpxml":
            return found(words[0]).read_text()
        case "define":
            define(words[0])
        case "undefine":
            found(words[0]).unlink()
        case "start":
            start(words[0])
        case "autostart":
            found(words[0]).with_suffix(".autostart").touch()
        case "dominfo" | "qemu-agent-command":
            found(words[0])
        case "net-list":
            return "default"
        case "domcapabilities":
            return "<value>efi</value>"
        case "echo":
            return " ".join(words)
        case _:
            raise RefusedError(f"unknown command: '{command}'")
    return ""


def main():
    with (HOST / "calls").open("ab") as calls:
        calls.write(b".")
        number = calls.tell()
    last = HOST / "last"
    if last.exists() and int(last.read_text()) == number:
        os.kill(int((HOST / "pid").read_text()), signal.SIGKILL)
    words = sys.argv[1:]
    commands = [words]
    if words[0] == "--quiet":
        commands = [shlex.split(each) for each in words[1].split("; ")]
    code = 0
    for command in commands:
        try:
            if command[:2] == ["echo", "--err"]:
                print(f"error: {command[2]}", file=sys.stderr, flush=True)
            else:
                with (HOST / "lock").open("w") as lock:
                    # One at a time, as the daemon behind the real one does them.
                    fcntl.flock(lock, fcntl.LOCK_EX)
                    print(run(*command), flush=True)
        except RefusedError as error:
            code = 1
            print(f"error: {error}", file=sys.stderr, flush=True)
    return code


sys.exit(main())
