import json

from images import bill_of_materials, file_tree
from images.bill_of_materials import Component, components, document, go_components

TREE = {
    "var/lib/dpkg/status.d/bash": file_tree.file(b"Package: bash\nVersion: 5.2-2+b10\nArchitecture: amd64\n"),
    "usr/lib/typing_extensions-4.16.dist-info/METADATA": file_tree.file(
        b"Name: typing_extensions\nVersion: 4.16\nLicense-Expression: PSF-2.0\n\nName: no header\n"
    ),
    "usr/bin/bash": file_tree.file(b"code"),
}
GO_VERSION_OUTPUT = """\
/x/etcd: go1.27.3
\tpath\tgo.etcd.io/etcd/server/v3
\tdep\tgo.etcd.io/etcd/server/v3\tv3.6.16\th1:a=
\tdep\tgolang.org/x/net\tv0.1.0
\t=>\tgolang.org/x/net\tv0.2.0\th1:b=
\tbuild\tCGO_ENABLED=0
"""


def test_debian_and_python_packages_are_read_from_their_metadata():
    assert list(components(TREE)) == [
        Component(
            name="bash", version="5.2-2+b10", url="pkg:deb/debian/bash@5.2-2%2Bb10?arch=amd64&distro=trixie"
        ),
        Component(
            name="typing_extensions", version="4.16", url="pkg:pypi/typing-extensions@4.16", license="PSF-2.0"
        ),
    ]


def test_go_components_include_stdlib_and_apply_replacements():
    assert [component.url for component in go_components(GO_VERSION_OUTPUT)] == [
        "pkg:golang/stdlib@v1.27.3",
        "pkg:golang/go.etcd.io/etcd/server/v3@v3.6.16",
        "pkg:golang/golang.org/x/net@v0.2.0",
    ]


def test_sbom_lists_each_component_once_as_contained_in_the_image():
    contents = [*components(TREE), *go_components(GO_VERSION_OUTPUT), *go_components(GO_VERSION_OUTPUT)]
    sbom = document("docker.io/novacron/api:3.0.0", "sha256:aa", "2026-12-21T02:30:00Z", contents)
    names_by_id = {package["SPDXID"]: package["name"] for package in sbom["packages"]}
    assert len(names_by_id) == len(sbom["packages"]) == 1 + len(set(contents))
    contained = {
        each["relatedSpdxElement"] for each in sbom["relationships"] if each["spdxElementId"] in names_by_id
    }
    assert contained == set(names_by_id) - {"SPDXRef-image"}
    assert json.loads(bill_of_materials.render(sbom)) == sbom
