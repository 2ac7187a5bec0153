from dwcp_runtime.vms.recover.script_runner import said


def test_all_that_a_host_lacks_is_told_apart():
    text = """\
This host lacks:
- /var/lib/libvirt/images/web/linux
- the network br-a, or it isn't active: virsh net-start, or ask for the commands with &network=NAME
- error: Failed to define domain from web.xml
error: unsupported configuration: no such CPU
"""
    assert said(1, text).lacks == (
        "/var/lib/libvirt/images/web/linux",
        "the network br-a, or it isn't active: virsh net-start, or use --network NAME",
        "Failed to define domain from web.xml unsupported configuration: no such CPU",
    )


def test_the_reason_is_what_was_said_last_and_not_how_far_a_disk_was():
    progress = "  % Total    % Received % Xferd\r 12  100M   12 12.0M    0     0  1000k      0  0:01:40\r"
    assert (
        said(1, f"{progress}\ncurl: (7) Failed to connect\n{progress}").why == "curl: (7) Failed to connect"
    )
    errors = "vda.qcow2: OK\nerror: Failed to start domain 'web'\nerror: Cannot allocate memory\n"
    assert said(1, errors).why == "Failed to start domain 'web' Cannot allocate memory"
    assert said(2, "").why == "the script exited with code 2"
