import ssl

import pytest

from dwcp_runtime.transport.connection.tls_errors import from_ssl_error
from dwcp_runtime.transport.wire.errors import ErrorCode


def translate(reason, **options):
    error = ssl.SSLError(1, f"[SSL: {reason}] text")
    error.reason = reason
    return from_ssl_error(error, "10.0.0.1:9", **options)


@pytest.mark.parametrize(
    ("reason", "code"),
    [
        ("SSLV3_ALERT_CERTIFICATE_EXPIRED", ErrorCode.UNAUTHORISED),
        ("TLSV1_ALERT_UNKNOWN_CA", ErrorCode.UNAUTHORISED),
        ("TLSV13_ALERT_CERTIFICATE_REQUIRED", ErrorCode.UNAUTHORISED),
        ("SSLV3_ALERT_BAD_CERTIFICATE", ErrorCode.UNAUTHORISED),
        ("TLSV1_ALERT_ACCESS_DENIED", ErrorCode.UNAUTHORISED),
        ("PEER_DID_NOT_RETURN_A_CERTIFICATE", ErrorCode.UNAUTHORISED),
        ("WRONG_VERSION_NUMBER", ErrorCode.NOT_DWCP),
        ("HTTP_REQUEST", ErrorCode.NOT_DWCP),
        ("TLSV1_ALERT_PROTOCOL_VERSION", ErrorCode.VERSION),
        ("UNSUPPORTED_PROTOCOL", ErrorCode.VERSION),
        ("DECRYPTION_FAILED_OR_BAD_RECORD_MAC", ErrorCode.CORRUPT),
        ("SSLV3_ALERT_BAD_RECORD_MAC", ErrorCode.CORRUPT),
        ("SOMETHING_NEW", ErrorCode.CLOSED),
        (None, ErrorCode.CLOSED),
    ],
)
def test_openssl_reason_maps_to_an_error_code_and_names_the_peer(reason, code):
    error = translate(reason)
    assert error.code is code
    assert "10.0.0.1:9" in error.message


@pytest.mark.parametrize(
    ("reason", "during_handshake"),
    [
        ("RECORD_LAYER_FAILURE", ErrorCode.NOT_DWCP),
        ("TLSV1_ALERT_PROTOCOL_VERSION", ErrorCode.VERSION),
        ("ENCRYPTED_LENGTH_TOO_LONG", ErrorCode.CLOSED),
    ],
)
def test_invalid_record_is_corrupt_only_after_the_handshake(reason, during_handshake):
    assert translate(reason).code is during_handshake
    assert translate(reason, after_handshake=True).code is ErrorCode.CORRUPT


@pytest.mark.parametrize(
    ("verify_code", "expected_text"),
    [(9, "not valid yet"), (10, "has expired"), (20, "not in ca.crt"), (26, "key usage"), (99, "odd")],
)
def test_certificate_verification_error_includes_a_remedy(verify_code, expected_text):
    error = ssl.SSLCertVerificationError(1, "text")
    error.verify_code, error.verify_message = verify_code, "odd"
    translated = from_ssl_error(error, "10.0.0.1:9")
    assert translated.code is ErrorCode.UNAUTHORISED
    assert not translated.retryable
    assert expected_text in translated.message
    assert translated.message.rsplit(": ", 1)[1]
