import pytest

from charts_py.argocd_repository.step1_git_tree.manifest_files import parse_file, stray_document

NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_document_without_a_kind_is_stray_if_the_file_has_the_keys_of_an_object(encoding):
    playbook = "definition:\n  apiVersion: v1\n  kind: Namespace\n  metadata: {name: shop}\n"
    assert parse_file(playbook.encode(encoding)).stray_documents == (stray_document(1),)
    assert parse_file(playbook.replace("metadata", "spec").encode(encoding)).stray_documents == ()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_manifest_with_a_byte_order_mark_is_read(encoding):
    file = parse_file(f"\ufeff{NAMESPACE}".encode(encoding))
    assert [document.manifest["kind"] for document in file.documents] == ["Namespace"]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32", "utf-32-be"])
def test_manifest_in_an_encoding_that_kubectl_refuses_is_an_error(encoding):
    file = parse_file(NAMESPACE.encode(encoding))
    assert file.documents == ()
    assert [error.message.endswith("save the file as UTF-8") for error in file.errors] == [True]
