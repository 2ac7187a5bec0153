"""The former entry point of the QEMU cleanup, which is now in `dwcp_runtime.vms.protect.qemu`.

Do not remove this module. A `dwcp protect` service that was started before an upgrade keeps running its old
code. If it is killed during a sync, its watchdog runs `python -m dwcp_runtime.machines.protect.qemu SOCKET`.
"""

from dwcp_runtime.vms.protect.qemu import main

if __name__ == "__main__":
    main()
