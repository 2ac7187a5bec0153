"""VM replication (`dwcp protect`): runs on a hypervisor host and sends recovery points to a receiver.

Start with `point_in_time.py`, the interface that every hypervisor implements, and `protector.py`, which syncs
one VM. `host_protector.py` schedules the syncs of all VMs of a host.

- Hypervisors: `libvirt.py`, `qemu.py`, `proxmox.py` and `kubevirt.py`.
- Protocol clients: `nbd.py`, `qmp.py`, `virsh.py` and `guest_agent.py`.
- Changed block tracking: `disk_source.py`, `disk_identity.py`, `checkpoints.py` and `tracking_check.py`.
- The free space that a sync leaves to the VMs: `scratch_space.py`.
- VMs that are shut off: `final_point.py`, `stopped_domain.py` and `offline_image.py`.
"""
