import shutil
import ssl

import pytest
from cryptography.hazmat.primitives import serialization

from dwcp_runtime.conftest import LOCAL_NAME, REMOTE_NAME
from dwcp_runtime.process.tls_context import TlsDirectory, TlsFilesError, load


def test_contexts_require_tls_1_3_and_peer_certificates(tls_dir):
    contexts = load(tls_dir(LOCAL_NAME))
    for context in (contexts.client, contexts.server):
        assert context.minimum_version is ssl.TLSVersion.TLSv1_3
        assert context.verify_mode is ssl.CERT_REQUIRED
        assert not context.check_hostname
        assert len(context.get_ca_certs()) == 1


@pytest.mark.parametrize("name", ["tls.crt", "tls.key", "ca.crt"])
@pytest.mark.parametrize("content", [None, b"", b"no PEM", b"-----BEGIN CERTIFICATE-----\nAAAA"])
def test_missing_or_invalid_file_is_named_in_error(tls_dir, name, content):
    directory = tls_dir(LOCAL_NAME)
    if content is None:
        (directory / name).unlink()
    else:
        (directory / name).write_bytes(content)
    with pytest.raises(TlsFilesError) as caught:
        load(directory)
    assert name in str(caught.value).split(". The --tls directory")[0]


def test_key_that_does_not_match_certificate_is_rejected(tls_dir):
    directory, other = tls_dir(LOCAL_NAME), tls_dir(REMOTE_NAME)
    shutil.copy(other / "tls.key", directory / "tls.key")
    with pytest.raises(TlsFilesError, match=r"does not match tls\.crt"):
        load(directory)


def test_encrypted_key_is_rejected_without_prompting(tls_dir):
    file = tls_dir(LOCAL_NAME) / "tls.key"
    key = serialization.load_pem_private_key(file.read_bytes(), None)
    form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    file.write_bytes(key.private_bytes(*form, serialization.BestAvailableEncryption(b"a password")))
    with pytest.raises(TlsFilesError, match="encrypted"):
        load(file.parent)


def test_invalid_new_files_warn_once_and_keep_old_contexts_until_fixed(tls_dir):
    warnings = []
    path = tls_dir(LOCAL_NAME)
    directory = TlsDirectory(path, warn=warnings.append)
    before = directory.contexts()
    half = (path / "tls.crt").read_bytes()[:200]
    (path / "tls.crt").write_bytes(half)
    assert directory.contexts() is before
    assert directory.contexts() is before
    assert len(warnings) == 1
    assert "tls.crt" in str(warnings[0])
    assert "previous certificates remain" in str(warnings[0])
    (path / "tls.crt").unlink()
    assert directory.contexts() is before
    assert len(warnings) == 2
    tls_dir(LOCAL_NAME)
    assert directory.contexts() is not before
    assert len(warnings) == 2


def test_error_message_never_contains_private_key(tls_dir):
    path = tls_dir(LOCAL_NAME)
    key = (path / "tls.key").read_text().splitlines()
    (path / "tls.crt").write_bytes((path / "tls.key").read_bytes())
    with pytest.raises(TlsFilesError) as caught:
        load(path)
    assert not any(line in str(caught.value) for line in key[1:-1])
