from dwcp_runtime.vms.recover.script_runner import parse_result


def test_missing_prerequisites_are_parsed_into_separate_entries():
    text = """\
This host lacks:
- /var/lib/libvirt/images/web/linux
- the network br-a, or it isn't active: virsh net-start, or ask for the commands with &network=NAME
- error: Failed to define domain from web.xml
error: unsupported configuration: no such CPU
"""
    assert parse_result(1, text).missing == (
        "/var/lib/libvirt/images/web/linux",
        "the network br-a, or it isn't active: virsh net-start, or use --network NAME",
        "Failed to define domain from web.xml unsupported configuration: no such CPU",
    )


def test_failure_message_is_last_output_without_curl_progress():
    progress = "  % Total    % Received % Xferd\r 12  100M   12 12.0M    0     0  1000k      0  0:01:40\r"
    assert (
        parse_result(1, f"{progress}\ncurl: (7) Failed to connect\n{progress}").message
        == "curl: (7) Failed to connect"
    )
    errors = "vda.qcow2: OK\nerror: Failed to start domain 'web'\nerror: Cannot allocate memory\n"
    assert parse_result(1, errors).message == "Failed to start domain 'web' Cannot allocate memory"
    assert parse_result(2, "").message == "the script exited with code 2"
