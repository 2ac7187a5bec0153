import os
from pathlib import Path

import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import MissingToolError
from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_fleet, read_for_environment
from tests.fakes.source_repositories import chart
from tests.harness.toolchain import BINARIES

BANNER = """\
apiVersion: v1
kind: ConfigMap
metadata: {name: banner, namespace: novacron}
data: {day: 2026-12-21}
"""
ALIAS_BOMB = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))


@pytest.fixture
def fleet(tmp_path: Path) -> Path:
    (tmp_path / "lab.yaml").write_text("environment: lab\nversion: 3.0.0\nregions: [{name: a}, {name: b}]\n")
    (tmp_path / "manifests/lab/a").mkdir(parents=True)
    return tmp_path


def manifest_names(fleet: Path) -> dict[str, list[str]]:
    (lab,) = read_fleet(fleet)
    return {region.name: [each["metadata"]["name"] for each in region.manifests] for region in lab.regions}


def test_environment_manifests_apply_to_all_regions_and_region_manifests_to_one(fleet: Path) -> None:
    (fleet / "manifests/lab/banner.yaml").write_text(BANNER)
    (fleet / "manifests/lab/a/more.yml").write_text(BANNER.replace("banner", "more"))
    assert manifest_names(fleet) == {"a": ["banner", "more"], "b": ["banner"]}


@pytest.mark.parametrize("name", ["A", "[a, b]"])
def test_invalid_fleet_file_causes_no_error_about_its_manifest_directory(fleet: Path, name: str) -> None:
    (fleet / "manifests/lab/banner.yaml").write_text(BANNER)
    (fleet / "lab.yaml").write_text(f"environment: lab\nversion: 3.0.0\nregions: [{{name: {name}}}]\n")
    with pytest.raises(FleetError) as caught:
        read_fleet(fleet)
    assert [problem.keys for problem in caught.value.problems] == [("regions", 0, "name")]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_manifest_is_read_regardless_of_encoding_and_line_endings(
    fleet: Path, encoding: str, line_end: str
) -> None:
    (fleet / "manifests/lab/banner.yaml").write_bytes(BANNER.replace("\n", line_end).encode(encoding))
    (banner,) = read_fleet(fleet)[0].regions[1].manifests
    assert banner["data"] == {"day": "2026-12-21"}


def test_multiple_documents_and_list_items_become_separate_objects(fleet: Path) -> None:
    listed = "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Secret, metadata: {name: s}}\n"
    (fleet / "manifests/lab/all.yaml").write_text(f"---\n{BANNER}---\n---\n{listed}")
    assert manifest_names(fleet)["b"] == ["banner", "s"]


@pytest.mark.parametrize(
    ("written", "expected"),
    [
        ("{creationTimestamp: null, a: {b: }, c: ''}", {"a": {}, "c": ""}),
        ("{9000: shop/web:80, true: yes}", {"9000": "shop/web:80", "true": True}),
        (
            "{from: 22:30, to: 1:30.5, sign: =, port: 80}",
            {"from": "22:30", "to": "1:30.5", "sign": "=", "port": 80},
        ),
    ],
)
def test_manifest_is_parsed_as_kubectl_parses_it(fleet: Path, written: str, expected: object) -> None:
    (fleet / "manifests/lab/x.yaml").write_text(BANNER.replace("{day: 2026-12-21}", written))
    (banner,) = read_fleet(fleet)[0].regions[1].manifests
    assert banner["data"] == expected


@pytest.mark.parametrize(
    "metadata",
    [
        "{name: banner, annotations: {}, labels: {}}",
        "{name: banner, annotations: , uid: 0f5c, resourceVersion: '7', generation: 2, managedFields: []}",
        "{name: banner, creationTimestamp: '2026-01-01T00:00:00Z', "
        "annotations: {kubectl.kubernetes.io/last-applied-configuration: '{}'}}",
    ],
    ids=["rendered by Helm", "exported from a cluster", "previously applied"],
)
def test_server_set_and_empty_metadata_is_removed(fleet: Path, metadata: str) -> None:
    (fleet / "manifests/lab/x.yaml").write_text(
        f"apiVersion: v1\nkind: ConfigMap\nmetadata: {metadata}\ndata: {{}}\n"
    )
    (banner,) = read_fleet(fleet)[0].regions[1].manifests
    assert banner["metadata"] == {"name": "banner"}


def test_key_from_yaml_merge_can_be_overridden(fleet: Path) -> None:
    text = "data: {<<: {a: 1}, a: 2}\n"
    (fleet / "manifests/lab/x.yaml").write_text(BANNER.replace("data: {day: 2026-12-21}\n", text))
    (banner,) = read_fleet(fleet)[0].regions[1].manifests
    assert banner["data"] == {"a": 2}


def test_duplicate_object_in_region_is_reported_with_both_files(fleet: Path) -> None:
    for file in ("banner.yaml", "a/banner.yaml"):
        (fleet / "manifests/lab" / file).write_text(BANNER)
    with pytest.raises(FleetError) as caught:
        read_fleet(fleet)
    (problem,) = caught.value.problems
    first = (fleet / "manifests/lab/banner.yaml").as_posix()
    assert problem.location.file == (fleet / "manifests/lab/a/banner.yaml").as_posix()
    assert problem.message.startswith(f"ConfigMap novacron/banner is also defined in {first}:1;")


@pytest.mark.parametrize(
    ("path", "text", "message"),
    [
        ("lap/x.yaml", BANNER, "unknown environment, so the directory would be ignored; did you mean lab?"),
        ("lab/c/x.yaml", BANNER, "create an empty .novacron.yaml in it; did you mean a?"),
        ("x.yaml", BANNER, "belongs to no environment"),
        ("lab/x.txt", BANNER, "unsupported file type; rename the file to end in .yaml"),
        ("lab/x.yaml", "a: [1", "x.yaml:1:4: a list in brackets is missing a comma"),
        (
            "lab/x.yaml",
            f"{BANNER}x:\u00a01\ny: 2\n",
            "x.yaml:5:3: this line contains a no-break space (U+00A0)",
        ),
        (
            "lab/x.yaml",
            f"{BANNER}---\nkind: Secret\n",
            "x.yaml:6:1: not a Kubernetes object: apiVersion, kind",
        ),
        ("lab/x.yaml", BANNER.replace("ConfigMap", "Config Map"), "x.yaml:1:1: kind 'Config Map' must start"),
        ("lab/x.yaml", "kind: List\nitems: 5\n", "x.yaml:1:1: not a Kubernetes object: apiVersion, kind"),
        (
            "lab/x.yaml",
            f"{BANNER}data: {{a: b}}\n",
            "x.yaml:5:1: duplicate key data; it first appears on line 4",
        ),
        (
            "lab/x.yaml",
            f"{BANNER}a: -.inf\n",
            "x.yaml:5:4: Kubernetes cannot store infinity",
        ),
        ("lab/x.yaml", "a: &a [*a]", "x.yaml:1:8: this alias has no complete anchor"),
        ("lab/x.yaml", ALIAS_BOMB, "aliases expand the file too much"),
        ("lab/x.yaml", "[" * 201 + "]" * 201, "nested deeper than 200 levels"),
        ("lab/x.yaml", "a: !!int x", "x.yaml:1:4: the value does not match its tag !!int"),
        ("lab/x.yaml", f"{BANNER}a: n\n", "x.yaml:5:4: YAML parsers disagree on the type of this word"),
        ("lab/x.yaml", f"{BANNER}a: !Ref b\n", "x.yaml:5:4: kubectl drops the unknown tag"),
        ("lab/x.yaml", f"{BANNER}a: |\n  b", "x.yaml:6:1: kubectl adds a line break to this text"),
        ("lab/x.yaml", BANNER.replace("novacron", "7"), "metadata.namespace must be a string"),
        ("lab/x.yaml", BANNER.replace("novacron", "x, annotations: 7"), "annotations must be a mapping"),
        ("lab/x.yaml", BANNER.replace("name:", "generateName:"), "generateName is only supported for hooks"),
        ("lab/x.yaml", "kind: ENC[AES256_GCM,data:Zm9v,type:str]", "SOPS encrypted the whole document"),
        ("lab/web/Chart.yaml", "name: web", "web: Helm charts are not rendered"),
        ("lab/europe-west4/x.yaml", BANNER, "europe-west4: unknown region"),
        ("_all/eu-west-1/x.yaml", BANNER, "eu-west-1: unknown region"),
        ("lab/x.yaml", "a: {b: 1, b: 2}", "x.yaml:1:11: duplicate key b; it first appears on line 1"),
    ],
)
def test_ignored_or_invalid_manifest_is_reported_with_its_position(
    fleet: Path, path: str, text: str, message: str
) -> None:
    file = fleet / "manifests" / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    with pytest.raises(FleetError) as caught:
        read_fleet(fleet)
    assert message in str(caught.value)


def write(fleet: Path, files: dict[str, str]) -> None:
    for path, text in files.items():
        file = fleet / "manifests" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)


def config_map(name: str) -> str:
    return f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}\n"


def identities(fleet: Path) -> list[str]:
    return [str(ObjectId.of(each)) for each in read_fleet(fleet)[0].regions[0].manifests]


def test_app_directory_applies_to_all_regions_except_below_a_region_directory(fleet: Path) -> None:
    files = {"lab/shop/base/x.yaml": "shop", "lab/shop/b/x.yaml": "only-b", "lab/a/b/x.yaml": "only-a"}
    write(fleet, {path: config_map(name) for path, name in files.items()})
    assert manifest_names(fleet) == {"a": ["shop", "only-a"], "b": ["shop", "only-b"]}


def test_all_directory_applies_to_every_environment(fleet: Path) -> None:
    (fleet / "prod.yaml").write_text("environment: prod\nversion: 3.0.0\nregions: [{name: paris}]\n")
    write(fleet, {"_all/shop/x.yaml": config_map("all"), "_all/paris/x.yaml": config_map("paris")})
    assert {
        region.path: [each["metadata"]["name"] for each in region.manifests]
        for environment in read_fleet(fleet)
        for region in environment.regions
    } == {"lab/a": ["all"], "lab/b": ["all"], "prod/paris": ["all", "paris"]}


def test_error_in_all_directory_blocks_a_single_environment(fleet: Path) -> None:
    write(fleet, {"_all/x.yaml": "a: [1"})
    with pytest.raises(FleetError, match="_all"):
        read_for_environment(fleet, "lab")


def test_directory_of_a_removed_region_is_not_deployed_everywhere(tmp_path: Path) -> None:
    fleet = tmp_path / "fleet"
    write(fleet, {"lab/berlin/x.yaml": config_map("x")})
    (fleet / "lab.yaml").write_text("environment: lab\nversion: 3.0.0\nregions: [{name: paris}]\n")
    (tmp_path / "generated/lab/berlin").mkdir(parents=True)
    with pytest.raises(FleetError, match="berlin: unknown region"):
        read_fleet(fleet)
    write(fleet, {"lab/berlin/.novacron.yaml": ""})
    assert manifest_names(fleet) == {"paris": ["x"]}


def test_documentation_is_skipped_and_suffixes_ignore_case(fleet: Path) -> None:
    write(fleet, dict.fromkeys(["README.md", "lab/OWNERS", "lab/shop/LICENSE.txt"], "a: [not YAML"))
    write(fleet, {"lab/own.YAML": config_map("upper")})
    assert manifest_names(fleet)["b"] == ["upper"]


def test_typed_list_is_replaced_by_its_items(fleet: Path) -> None:
    write(fleet, {"lab/x.yaml": f"apiVersion: v1\nkind: ConfigMapList\nitems:\n- {config_map('item')}"})
    assert manifest_names(fleet)["b"] == ["item"]


def test_symlinked_directory_is_read_and_a_broken_link_is_an_error(fleet: Path) -> None:
    write(fleet, {"../.apps/shop/deep/x.yaml": config_map("shop")})
    (fleet / "manifests/lab/a/shop").symlink_to("../../../.apps/shop")
    assert manifest_names(fleet) == {"a": ["shop"], "b": []}
    (fleet / ".apps").rename(fleet / ".moved")
    with pytest.raises(FleetError, match="a/shop: broken symlink"):
        read_fleet(fleet)


@pytest.mark.parametrize(("target", "message"), [("..", "symlink loop"), ("link", "broken symlink")])
def test_symlink_loop_is_an_error(fleet: Path, target: str, message: str) -> None:
    (fleet / "manifests/lab/a/link").symlink_to(target)
    with pytest.raises(FleetError, match=message):
        read_fleet(fleet)


def test_named_pipe_is_reported_without_blocking(fleet: Path) -> None:
    os.mkfifo(fleet / "manifests/lab/x.yaml")
    with pytest.raises(FleetError, match="not a regular file"):
        read_fleet(fleet)


def crd(kind: str, scope: str) -> str:
    return (
        "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n"
        f"metadata: {{name: {kind.lower()}s.example.com}}\n"
        f"spec: {{group: example.com, names: {{kind: {kind}}}, scope: {scope}}}\n"
    )


def test_default_namespace_fills_in_only_namespaced_objects_without_one(tmp_path: Path) -> None:
    fleet = tmp_path / "fleet"
    documents = [
        config_map("plain"),
        config_map("explicit, namespace: blog"),
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: r, namespace: x}}\n",
        "{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: i}}\n",
        crd("Deployed", "Cluster"),
        *(
            f"{{apiVersion: example.com/v1, kind: {kind}, metadata: {{name: c}}}}\n"
            for kind in ("Deployed", "Supplied", "Other")
        ),
    ]
    files = {
        "lab/shop/.novacron.yaml": "namespace: shop",
        "lab/shop/all/x.yaml": "---\n".join(documents),
        "lab/shop/jobs/.novacron.yaml": "namespace: jobs",
        "lab/shop/jobs/x.yaml": config_map("nested"),
        "lab/top.yaml": config_map("outside"),
        "../../schemas/crd.yaml": crd("Supplied", "Cluster"),
    }
    write(fleet, files)
    (fleet / "lab.yaml").write_text("environment: lab\nversion: 3.0.0\nregions: [{name: paris}]\n")
    assert identities(fleet) == [
        "ConfigMap shop/plain",
        "ConfigMap blog/explicit",
        "ClusterRole.rbac.authorization.k8s.io r",
        "ClusterIssuer.cert-manager.io i",
        "CustomResourceDefinition.apiextensions.k8s.io deployeds.example.com",
        "Deployed.example.com c",
        "Supplied.example.com c",
        "Other.example.com shop/c",
        "ConfigMap jobs/nested",
        "ConfigMap outside",
    ]


@pytest.mark.parametrize("text", ["namespace: Shop", "namespce: shop", "shop", "{namespace: a, more: 1}"])
def test_invalid_directory_settings_are_an_error(fleet: Path, text: str) -> None:
    write(fleet, {"lab/shop/.novacron.yaml": text, "lab/shop/x.yaml": config_map("x")})
    with pytest.raises(FleetError, match="expected only the key `namespace`"):
        read_fleet(fleet)


@pytest.mark.parametrize(
    ("annotations", "name", "policies"),
    [
        ("argocd.argoproj.io/hook: PreSync", "migrate-presync", []),
        (
            "argocd.argoproj.io/hook: 'Sync,PostSync', argocd.argoproj.io/hook-delete-policy: HookSucceeded",
            "migrate-sync-postsync",
            ["HookSucceeded,BeforeHookCreation"],
        ),
        (
            "helm.sh/hook: pre-install, helm.sh/hook-delete-policy: before-hook-creation",
            "migrate-pre-install",
            ["before-hook-creation"],
        ),
    ],
)
def test_hook_with_generate_name_gets_a_name_and_is_recreated_on_every_sync(
    fleet: Path, annotations: str, name: str, policies: list[str]
) -> None:
    metadata = f"{{generateName: migrate-, annotations: {{{annotations}}}}}"
    job = f"{{apiVersion: batch/v1, kind: Job, metadata: {metadata}}}"
    write(fleet, {"lab/hook.yaml": job})
    (hook,) = read_fleet(fleet)[0].regions[0].manifests
    assert hook["metadata"]["name"] == name
    assert [value for key, value in hook["metadata"]["annotations"].items() if "policy" in key] == policies


OVERLAY = {
    "../.apps/base/kustomization.yaml": "resources: [x.yaml]",
    "../.apps/base/x.yaml": config_map("settings"),
    "../.apps/overlay/kustomization.yaml": "{namespace: shop, namePrefix: lab-, resources: [../base]}",
    "../.apps/overlay/unused.env": "A=1",
}


@pytest.mark.needs("kubectl")
def test_kustomization_is_built_relative_to_the_target_of_a_symlink(fleet: Path) -> None:
    write(fleet, OVERLAY)
    (fleet / "manifests/lab/shop").symlink_to("../../.apps/overlay")
    assert identities(fleet) == ["ConfigMap shop/lab-settings"]
    (fleet / ".apps/base/x.yaml").unlink()
    with pytest.raises(FleetError, match=r"shop/kustomization.yaml: .* names x\.yaml, but there is no"):
        read_fleet(fleet)


@pytest.mark.long(seconds=1)
def test_build_options_of_a_parent_directory_enable_helm(
    fleet: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", f"{BINARIES}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.chdir(fleet)
    kustomization = "helmCharts: [{name: web, releaseName: a, namespace: shop}]"
    write(fleet, {"lab/shop/kustomization.yaml": kustomization, **chart("lab/shop/charts/web")})
    with pytest.raises(FleetError, match=r"lack --enable-helm.* kustomizeBuildOptions"):
        read_fleet(fleet)
    write(fleet, {"lab/.novacron.yaml": "kustomizeBuildOptions: --enable-helm"})
    assert identities(fleet) == ["ConfigMap shop/a-web"]
    write(fleet, {"lab/.novacron.yaml": "kustomizeBuildOptions: --enable-helm --enable-exec"})
    with pytest.raises(FleetError, match="`--enable-exec` is not supported"):
        read_fleet(fleet)


def test_kustomization_without_kustomize_or_kubectl_names_both(
    fleet: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write(fleet, {"lab/shop/kustomization.yaml": "resources: []"})
    monkeypatch.setenv("PATH", str(fleet))
    with pytest.raises(MissingToolError, match="neither kustomize nor kubectl is on PATH"):
        read_fleet(fleet)
