from charts_py.synth.unpinned_charts import unpinned_chart_warnings


def test_only_a_downloaded_chart_without_a_version_is_reported_from_a_base(tmp_path):
    overlay = tmp_path / "fleet/manifests/staging"
    overlay.mkdir(parents=True)
    (overlay / "kustomization.yaml").write_text("resources: [../../../base]")
    (tmp_path / "base/charts/vendored").mkdir(parents=True)
    (tmp_path / "base/kustomization.yaml").write_text("""
helmCharts:
  - {name: cache, repo: "https://charts.example.com"}
  - {name: pinned, repo: "https://charts.example.com", version: 1.2.3}
  - {name: vendored, repo: "https://charts.example.com"}
""")
    (warning,) = unpinned_chart_warnings(tmp_path, [])
    assert warning.location.file == "fleet/manifests/staging"
    assert warning.message.startswith("the remote Helm chart cache has no exact version")
