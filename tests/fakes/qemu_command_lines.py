"""QEMU options that a start script must accept."""

HARMLESS = [
    ("-m", "2G"),
    ("-smp", "cores=2,sockets=2"),
    ("-machine", "q35,accel=kvm"),
    ("-device", "virtio-scsi-pci,id=s,bus=pcie.0"),
    ("-device", "virtio-balloon-pci"),
    ("-device", "virtio-serial"),
    ("-chardev", "socket,path=web.agent,server=on,wait=off,id=agent"),
    ("-device", "virtserialport,chardev=agent,name=org.qemu.guest_agent.0"),
    ("-netdev", "user,id=u"),
    ("-device", "virtio-net-pci,netdev=u,mac=52:54:00:11:22:33"),
    ("-object", "rng-random,filename=/dev/urandom,id=rng"),
    ("-qmp", "unix:web.qmp,server=on,wait=off"),
    ("-vnc", "127.0.0.1:1"),
    ("-bios", "/usr/share/OVMF/OVMF_CODE.fd"),
    ("-global", "driver=cfi.pflash01,property=secure,value=on"),
    ("-global", "ICH9-LPC.disable_s3=1"),
    ("-nographic",),
    ("-usbdevice", "tablet"),
]
CODE = "/usr/share/OVMF/OVMF_CODE_4M.fd"
NODES = (
    *("-machine", "q35,pflash0=code,pflash1=own"),
    *("-blockdev", f"driver=raw,node-name=code,file.driver=file,file.filename={CODE},read-only=on"),
    *("-blockdev", "driver=raw,node-name=own,file.driver=file,file.filename=/old/web_VARS.fd"),
)
