"""Replication, failover and migration tests with real VMs under QEMU and libvirt.

Run them with `make e2e-vm`. Start with `README.md`, which lists the requirements of each scenario.
"""
