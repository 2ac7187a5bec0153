"""End-to-end tests that replicate and fail over real QEMU and libvirt VMs. See `README.md`.

The scenarios are in the `*_scenarios.py` modules, and `__main__.py` runs them. Start reading at `site.py`,
the fixture that each scenario receives, and `guest.py`, which builds the test VM.
"""
