"""Every suite, with the sources that it covers, its tools and its duration.

To add a scenario to `make e2e`, add one `scenario(...)` to `SCENARIOS`. A long pytest test needs no entry if
its directory is in `LONG_TESTS`. Each of `STANDALONE` lists its scenarios in its own package.
"""

from tests.suites.suite import Suite, long_tests, scenario

ARGOCD = ["charts_py/resources/argocd", "charts_py/contract/argocd"]
CONSENSUS = ["dwcp_runtime/consensus", "dwcp_runtime/consensus_client"]
GENERATOR = ["charts_py/charts", "charts_py/fleet", "charts_py/output", "charts_py/synth"]
OPERATOR = ["charts_py/resources/operator", "dwcp_runtime/operator"]
REMOVALS = [f"charts_py/synth/{name}.py" for name in ("committed", "delete_hooks", "history", "removals")]
RESTORE = ["charts_py/restore", "charts_py/commands/restore.py", "charts_py/resources/backup"]
TRANSFERS = ["dwcp_runtime/cli", "dwcp_runtime/encoding", "dwcp_runtime/node_agent", "dwcp_runtime/transport"]
WORKLOADS = [
    "charts_py/resources/api",
    "charts_py/resources/consensus",
    "charts_py/resources/dwcp",
    "charts_py/resources/pods.py",
    "charts_py/resources/volumes.py",
]

SCENARIOS = [
    scenario(
        "regions",
        "region_scenario:run_regions",
        "region_scenario:run_host_mode",
        "existing_cluster_scenario:run_with_kubeconfig",
        seconds=450,
        covers=[
            *WORKLOADS,
            "charts_py/resources/admission.py",
            "charts_py/resources/nodes",
            "charts_py/review",
        ],
        uses_example_fleet=True,
    ),
    scenario(
        "everything",
        "all_manifests_scenario:run_all_manifests",
        "helm_scenario:run_helm",
        seconds=150,
        covers=[
            "charts_py/resources",
            "charts_py/contract",
            "charts_py/commands/package.py",
            "fleet",
            "generated",
        ],
        # tests/harness/crds.json has no Go module with these CRDs, so they need `--crds`.
        known_skips=(
            "everything: objects of external-secrets.io",
            "everything: objects of opentelemetry.io",
            "everything: objects of redis.redis.opstreelabs.in",
        ),
    ),
    scenario(
        "security",
        "security_scenario:run_security",
        seconds=120,
        covers=[
            "charts_py/resources/access",
            "charts_py/resources/admission.py",
            "charts_py/resources/rbac.py",
            "charts_py/resources/image_policy.py",
            "charts_py/resources/operator",
        ],
    ),
    scenario(
        "operator", "operator_scenario:run_operator", seconds=130, covers=[*OPERATOR], uses_example_fleet=True
    ),
    scenario(
        "member-updates",
        "member_update_scenario:run_member_updates",
        seconds=320,
        covers=[*OPERATOR, "charts_py/resources/consensus"],
        uses_example_fleet=True,
    ),
    scenario(
        "delivery",
        "delivery_scenario:run_delivery",
        "delivery_removal:run_removal",
        seconds=450,
        covers=[*OPERATOR],
    ),
    scenario(
        "vms",
        "vms_scenario:run_vms",
        seconds=450,
        covers=[
            "charts_py/resources/vms",
            "dwcp_runtime/operator",
            "dwcp_runtime/vms/protect",
            "dwcp_runtime/vms/start",
        ],
    ),
    scenario(
        "strategies",
        "strategy_scenario:run_strategies",
        seconds=200,
        covers=["charts_py/resources/api"],
        extra_tools=["rollouts-controller"],
    ),
    scenario(
        "teams", "teams_scenario:run_teams", seconds=400, covers=[*ARGOCD, "charts_py/synth/placement.py"]
    ),
    scenario(
        "status",
        "status_connect:run_connect",
        "status_scenario:run_status",
        seconds=400,
        covers=[*ARGOCD, "charts_py/commands/connect.py", "charts_py/hub"],
    ),
    scenario(
        "hub-guides",
        "hub_scenario:run_hub_guides",
        seconds=200,
        covers=[*ARGOCD, "charts_py/commands/connect.py", "charts_py/hub"],
    ),
    scenario(
        "environments",
        "environments_scenario:run_environments",
        seconds=480,
        covers=[*ARGOCD, "charts_py/commands/approve.py", "charts_py/hub"],
    ),
    scenario("team-settings", "team_settings_scenario:run_team_settings", seconds=400, covers=[*ARGOCD]),
    scenario("freezes", "freeze_scenario:run_freezes", seconds=200, covers=[*ARGOCD, "charts_py/hub"]),
    scenario(
        "shared-cluster",
        "shared_cluster_scenario:run_shared_cluster",
        seconds=400,
        covers=[*ARGOCD, "charts_py/synth/shared_clusters.py"],
    ),
    scenario(
        "add-ons",
        "add_ons.scenario:run_add_ons",
        seconds=470,
        covers=[*ARGOCD, "charts_py/resources/prerequisites", "charts_py/synth/add_on_charts.py"],
    ),
    scenario(
        "clouds",
        "clouds.scenario:run_clouds",
        seconds=180,
        covers=[*WORKLOADS, "charts_py/doctor", "charts_py/starter", "charts_py/contract/clouds.py"],
    ),
    scenario(
        "doctor-probes",
        "clouds.probes:run_probes",
        seconds=90,
        covers=["charts_py/doctor", "charts_py/restore/backup_files.py"],
        extra_tools=["velero", "velero-plugin-for-aws", "versitygw"],
        on_request=True,
    ),
    scenario(
        "federation",
        "federation_scenario:run_federation",
        seconds=400,
        covers=["charts_py/resources/federation.py"],
    ),
    scenario("argo", "argo_scenario:run_argo", seconds=650, covers=[*ARGOCD], uses_example_fleet=True),
    scenario(
        "application-sets",
        "application_set_scenario:run_application_sets",
        seconds=90,
        covers=["charts_py/application_sets", "tests/e2e/application_sets.yaml"],
    ),
    scenario(
        "app",
        "app_scenario:run_app",
        seconds=400,
        covers=["charts_py/charts", "charts_py/synth/user_app.py"],
        uses_example_fleet=True,
    ),
    scenario(
        "render",
        "render_scenario:run_render_parity",
        seconds=120,
        covers=["charts_py/renderers", "charts_py/argocd_repository"],
        extra_tools=["kustomize"],
    ),
    scenario(
        "stuck-syncs",
        "stuck_sync_scenario:run_stuck_syncs",
        seconds=90,
        covers=["charts_py/contract/argocd", "charts_py/review/rules/sync_order.py"],
    ),
    scenario(
        "history",
        "history.scenario:run_history",
        seconds=360,
        covers=[*ARGOCD, "charts_py/synth", "charts_py/review"],
    ),
    scenario(
        "incidents", "history.incidents:run_incidents", seconds=600, covers=[*ARGOCD, "charts_py/review"]
    ),
    scenario(
        "environment-histories",
        "history.environments:run_environment_histories",
        seconds=300,
        covers=[*ARGOCD, "charts_py/commands/approve.py", "charts_py/hub"],
    ),
    scenario(
        "upgrade",
        "history.upgrade_scenario:run_upgrade",
        seconds=330,
        covers=["charts_py/resources", "charts_py/contract", "charts_py/synth", "charts_py/output"],
    ),
    scenario(
        "migration",
        "migration_scenario:run_migration",
        seconds=400,
        covers=[*ARGOCD, "charts_py/fleet/custom_manifests.py"],
        extra_tools=["kustomize"],
    ),
    scenario(
        "removals",
        "history.fixed_scenarios:run_removals",
        seconds=900,
        covers=[*ARGOCD, *REMOVALS],
        on_request=True,
    ),
    scenario(
        "failed-releases",
        "history.fixed_scenarios:run_failed_releases",
        seconds=850,
        covers=[*ARGOCD],
        on_request=True,
    ),
    scenario("rollout-order", "history.fixed_scenarios:run_rollout_order", seconds=410, covers=[*ARGOCD]),
    scenario(
        "overrides",
        "history.fixed_scenarios:run_overrides",
        seconds=800,
        covers=[
            *ARGOCD,
            "charts_py/hub",
            "charts_py/commands/override.py",
            "charts_py/commands/override_choice.py",
        ],
    ),
    scenario(
        "override-layouts", "history.fixed_scenarios:run_override_layouts", seconds=450, covers=[*ARGOCD]
    ),
    scenario("existing-hubs", "history.fixed_scenarios:run_existing_hubs", seconds=500, covers=[*ARGOCD]),
    scenario(
        "oldest-argocd",
        "history.fixed_scenarios:run_oldest_argocd",
        seconds=600,
        covers=[*ARGOCD],
        extra_tools=["argocd-oldest"],
        on_request=True,
    ),
    scenario("procedures", "history.fixed_scenarios:run_procedures", seconds=350, covers=[*ARGOCD]),
    scenario("refusals", "refusal_scenario:run_refusals", seconds=60, covers=["charts_py/validation"]),
    scenario(
        "review",
        "update_scenario:run_updates",
        "region_rename_scenario:run_region_rename",
        seconds=250,
        covers=["charts_py/review"],
        on_request=True,
    ),
]

LONG_TESTS = [
    long_tests(
        "long-manifests",
        "tests/manifests",
        seconds=450,
        covers=["charts_py/resources", "charts_py/contract", "examples/team_service"],
    ),
    long_tests(
        "long-istio",
        "tests/istio",
        seconds=500,
        covers=["charts_py/resources/mesh", "charts_py/resources/network", "charts_py/contract/access"],
    ),
    long_tests(
        "long-synth",
        "tests/synth",
        "tests/docs",
        "tests/released",
        "tests/production",
        "charts_py",
        seconds=250,
        covers=[
            *GENERATOR,
            "charts_py/watch",
            "charts_py/renderers",
            "charts_py/validation",
            "examples",
            "tests/fakes/two_teams",
        ],
    ),
    long_tests(
        "long-review",
        "tests/review",
        "tests/argocd_repository",
        "tests/e2e/history",
        seconds=250,
        covers=[
            "charts_py/review",
            "charts_py/argocd_repository",
            "charts_py/application_sets",
            "charts_py/renderers",
            "charts_py/causes",
            "charts_py/generated_files",
            "charts_py/inputs",
            "charts_py/validation",
        ],
    ),
    long_tests(
        "long-commands",
        "tests/commands",
        "tests/workflows",
        seconds=200,
        covers=[
            "charts_py/ci",
            "charts_py/cli.py",
            "charts_py/doctor",
            "charts_py/kubectl.py",
            "charts_py/hub",
            "charts_py/commands",
            "charts_py/starter",
            ".github",
        ],
    ),
    long_tests(
        "long-packaging",
        "tests/packaging",
        "images",
        seconds=600,
        covers=[
            "images",
            "Dockerfile",
            "charts_py/commands/images.py",
            "charts_py/commands/images_engine.py",
            "pyproject.toml",
            "charts_py/pyproject.toml",
            "dwcp_runtime/pyproject.toml",
            "charts_py/starter",
            "tools/build_subset_wheel.py",
        ],
        uses_images=True,
    ),
    long_tests("long-consensus", "dwcp_runtime/consensus", seconds=300, covers=[*CONSENSUS]),
    long_tests(
        "long-transfers",
        "tests/dwcp",
        "tests/failover",
        "dwcp_runtime/transport",
        "dwcp_runtime/vms",
        seconds=710,
        covers=[*TRANSFERS, "dwcp_runtime/vms"],
    ),
    long_tests("long-operator", "tests/operator", seconds=150, covers=[*OPERATOR]),
    long_tests("long-restore", "tests/restore", seconds=60, covers=[*RESTORE]),
    long_tests(
        "long-api",
        "tests/regional_api",
        "tests/web_ui",
        "tests/security",
        "tests/observe",
        "dwcp_runtime/api",
        "dwcp_runtime/cli",
        seconds=160,
        covers=[
            "dwcp_runtime/api",
            "dwcp_runtime/cli/roles",
            "dwcp_runtime/node_agent",
            "dwcp_runtime/process",
            "dwcp_runtime/consensus/api",
            "charts_py/contract/access",
            "charts_py/resources/dashboards",
        ],
        extra_tools=["jaeger"],
    ),
    long_tests("long-tools", "tools", "bench", seconds=50, covers=["schemas"]),
]

STANDALONE = [
    Suite(
        name="publishing",
        command="make e2e-publishing",
        seconds=600,
        covers=[
            "images",
            ".github/workflows/release.yaml",
            "charts_py/commands/images.py",
            "charts_py/commands/release.py",
        ],
        tests=["tests/publishing"],
        tools=["publishing"],
        uses_images=True,
    ),
    Suite(
        name="recovery",
        command="make e2e-recovery",
        seconds=4500,
        covers=[*RESTORE],
        tests=["tests/recovery"],
        tools=["recovery"],
    ),
    Suite(
        name="consensus",
        command="make e2e-acp",
        seconds=1200,
        covers=[*CONSENSUS],
        tests=["tests/acp"],
        tools=["consensus"],
        needs_root=True,
    ),
    Suite(
        name="vm",
        command="make e2e-vm",
        seconds=3600,
        covers=[*TRANSFERS, "dwcp_runtime/vms"],
        tests=["tests/vm"],
        tools=["e2e"],
        needs_root=True,
    ),
    Suite(
        name="pods",
        command="make e2e-pods",
        seconds=3900,
        covers=[
            *WORKLOADS,
            *OPERATOR,
            "charts_py/resources/network",
            "dwcp_runtime/api",
            "dwcp_runtime/cli/roles",
            "dwcp_runtime/node_agent",
            "images",
            "docs/getting-started/first-deployment.md",
            "docs/getting-started/next-steps.md",
            "docs/getting-started/production-checklist.md",
            "docs/guides/uninstall.md",
        ],
        tests=["tests/pods"],
        tools=["pods", "kube-router", "registry", "journey"],
        uses_images=True,
        needs_root=True,
    ),
    Suite(
        name="tutorial",
        command="make e2e-tutorial",
        seconds=600,
        covers=[
            "charts_py/commands/connect.py",
            "charts_py/commands/doctor.py",
            "charts_py/commands/images.py",
            "charts_py/commands/init.py",
            "charts_py/commands/status.py",
            "images",
            "docs/getting-started/first-deployment.md",
            "docs/getting-started/installation.md",
        ],
        tests=["tests/pods"],
        tools=["pods", "kube-router", "registry"],
        uses_images=True,
        needs_root=True,
    ),
    Suite(
        name="pods-upgrade",
        command="make e2e-upgrade",
        seconds=420,
        covers=[
            *WORKLOADS,
            *OPERATOR,
            "dwcp_runtime/consensus",
            "dwcp_runtime/vms/recovery_points",
            "images",
        ],
        tests=["tests/pods"],
        tools=["pods", "kube-router"],
        uses_images=True,
        needs_root=True,
    ),
    Suite(
        name="production",
        command="make e2e-production",
        seconds=5700,
        covers=[
            *WORKLOADS,
            *OPERATOR,
            *CONSENSUS,
            "charts_py/resources/external_secrets.py",
            "charts_py/resources/mesh",
            "charts_py/resources/network",
            "charts_py/resources/prerequisites",
            "dwcp_runtime/api",
            "dwcp_runtime/consensus_client",
            "dwcp_runtime/vms/start",
            "charts_py/resources/monitoring",
            "docs/guides/canary-releases.md",
            "docs/guides/monitoring.md",
            "docs/runbooks/novacron-dwcp-store-away.md",
            "charts_py/resources/credentials",
            "charts_py/resources/secret_store_policy.py",
            "examples/team_service",
            "fleet/_all.yaml",
            "fleet/production.yaml",
        ],
        tests=["tests/production"],
        tools=["pods", "production"],
        uses_images=True,
        needs_root=True,
    ),
    Suite(
        name="production-upgrade",
        command="make e2e-production-upgrade",
        seconds=2400,
        covers=[*RESTORE, *CONSENSUS, "charts_py/resources", "docs/guides/upgrade-notes.md"],
        tests=["tests/production"],
        tools=["pods", "production", "platform", "kopia"],
        uses_images=True,
        needs_root=True,
    ),
]


def _platform_suite(name: str, *scenarios: str, seconds: int) -> Suite:
    options = " ".join(f"--only {each}" for each in scenarios)
    return Suite(
        name=name,
        command=f"make e2e-platform E2E_OPTIONS='{options}'",
        seconds=seconds,
        covers=[
            *RESTORE,
            "charts_py/resources/postgresql",
            "charts_py/resources/prerequisites",
            "charts_py/resources/monitoring",
            "charts_py/resources/credentials",
            "charts_py/resources/network",
            "charts_py/resources/certificates.py",
            "charts_py/resources/federation.py",
        ],
        tests=["tests/platform"],
        tools=["pods", "platform", "monitoring", "e2e", "platform-bare"],
        uses_images=True,
        needs_root=True,
    )


PLATFORM = [
    _platform_suite("platform-bare", "sso", "dns", "vpa", "karmada", seconds=600),
    _platform_suite("cluster-loss", "cluster-loss", seconds=1320),
    _platform_suite("namespace-loss", "namespace-loss", seconds=1200),
    _platform_suite("data-loss", "data-loss", seconds=1200),
    _platform_suite("region-move", "region-move", seconds=1500),
    _platform_suite("postgresql-upgrade", "postgresql-upgrade", seconds=600),
    _platform_suite(
        "platform",
        "certificates",
        "monitoring",
        "clients",
        "switchover",
        "zone-loss",
        "restore",
        "standby",
        seconds=3780,
    ),
]
"""These parts of `make e2e-platform` share no cluster, so each passes, resumes and gets a CI job alone."""

SUITES = [*LONG_TESTS, *SCENARIOS, *STANDALONE, *PLATFORM]

ON_EVERY_CHANGE = [
    Suite(name="main-job", command=".ci/run", seconds=3000, covers=[], tests=["."], tools=["kubectl"]),
    # The main job runs these as an ordinary user without tools, who has to skip some.
    Suite(
        name="quick-tests",
        command="make test",
        seconds=300,
        covers=[],
        tests=["."],
        tools=["kubectl", "consensus", "renderers"],
    ),
    Suite(
        name="image-python",
        command="make test-image-python",
        seconds=500,
        covers=[],
        tests=["."],
        tools=["kubectl"],
    ),
]
"""CI runs these regardless of the changed paths. They are listed here for a release."""
