# The documentation site. `make docs` builds it with Zensical, which reads the MkDocs configuration format.
site_name: NovaCron
site_description: GitOps manifest generator and cdk8s library for a multi-region Kubernetes platform
site_dir: .novacron/site

theme:
  font: false
  features: [content.code.copy, navigation.footer, navigation.sections, navigation.tabs, search.highlight]

extra_css: [stylesheets/site.css]

validation:
  links: {not_found: warn, anchors: warn}

markdown_extensions:
  - tables
  - mdx_truly_sane_lists
  - pymdownx.highlight
  # Renders GitHub's `> [!WARNING]` blocks as boxes.
  - pymdownx.quotes:
      callouts: true
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

nav:
  - Home: README.md
  - Generate a fleet:
      - Get started:
          - getting-started/quickstart.md
          - getting-started/first-service.md
          - getting-started/own-apps.md
          - concepts/gitops-workflow.md
      - Configure:
          - guides/fleet-configuration.md
          - guides/custom-manifests.md
          - guides/custom-constructs.md
          - guides/app-settings.md
          - guides/custom-rules.md
          - guides/pull-request-diffs.md
      - Deploy:
          - guides/install-argocd.md
          - guides/argocd.md
          - guides/environment-order.md
          - guides/contexts.md
          - guides/rollout-status.md
          - guides/freezes.md
          - guides/migrate-applications.md
          - guides/team-applications.md
          - guides/shared-clusters.md
          - guides/remove-objects.md
          - guides/manage-regions.md
          - guides/rebuild-hub.md
          - guides/move-repository.md
          - guides/load-balancers.md
          - guides/add-ons.md
      - Reference:
          - reference/fleet-file.md
          - reference/custom-objects.md
          - reference/python-api.md
          - reference/add-ons.md
          - reference/argocd-files.md
  - Review any repository:
      - getting-started/installation.md
      - guides/rendered-manifests.md
      - reference/rendered-manifests.md
      - reference/rendering.md
      - reference/diff-report.md
      - reference/predictions.md
      - reference/validation-rules.md
      - concepts/comparison.md
  - Run the platform:
      - Get started:
          - getting-started/prerequisites.md
          - getting-started/providers.md
          - getting-started/first-deployment.md
          - getting-started/next-steps.md
          - getting-started/production-checklist.md
          - guides/images.md
          - guides/without-git.md
      - Concepts:
          - concepts/architecture.md
          - concepts/disaster-recovery.md
          - concepts/security-model.md
          - concepts/operator.md
      - Operate:
          - guides/operations.md
          - guides/canary-releases.md
          - guides/backups.md
          - guides/backup-password.md
          - guides/backup-and-restore.md
          - guides/retained-volumes.md
          - guides/monitoring.md
          - guides/tracing.md
          - guides/nodes.md
          - guides/uninstall.md
      - Protect VMs:
          - guides/vm-replication.md
          - guides/vm-test-failover.md
          - guides/vm-failover.md
          - guides/vm-failback.md
          - guides/vm-restore-files.md
          - guides/vm-retention.md
          - guides/vm-verification.md
          - guides/vm-second-replica.md
      - Transfer files:
          - guides/file-transfer.md
          - guides/file-transfer-recipes.md
      - Secure:
          - guides/secrets.md
          - guides/certificates.md
          - guides/single-sign-on.md
      - Network:
          - guides/istio.md
          - guides/dns.md
          - guides/federation.md
      - Store data:
          - guides/consensus.md
          - guides/postgresql.md
          - guides/redis.md
      - Reference:
          - reference/features.md
          - reference/crds.md
          - reference/images.md
          - reference/delivery-operator.md
          - reference/vm-replication.md
          - reference/vm-failover.md
          - reference/recovery-points.md
          - reference/file-transfer.md
          - reference/etcd-members.md
          - reference/regional-api.md
          - reference/consensus-api.md
          - reference/node-agent.md
          - reference/metrics.md
          - reference/alerts.md
      - Runbooks:
          - runbooks/bad-release.md
          - runbooks/api.md
          - runbooks/backups.md
          - runbooks/certificates.md
          - runbooks/etcd.md
          - runbooks/operator.md
          - runbooks/pods.md
          - runbooks/transfers.md
          - runbooks/vms.md
          - runbooks/novacron-api-down.md
          - runbooks/novacron-api-error-rate.md
          - runbooks/novacron-backup-late.md
          - runbooks/novacron-backup-without-consensus.md
          - runbooks/novacron-consensus-founded-anew.md
          - runbooks/novacron-consensus-quorum-lost.md
          - runbooks/novacron-consensus-quorum-unknown.md
          - runbooks/novacron-dwcp-down.md
          - runbooks/novacron-dwcp-store-away.md
          - runbooks/novacron-gateway-error-rate.md
          - runbooks/novacron-node-lost.md
          - runbooks/novacron-postgresql-archive-late.md
          - runbooks/novacron-postgresql-replica-lag.md
          - runbooks/novacron-postgresql-writes-blocked.md
          - runbooks/novacron-redis-keys-unserved.md
          - runbooks/novacron-rollout-stuck.md
          - runbooks/restore-consensus.md
          - runbooks/undo-deleted-keys.md
  - Help and upgrades:
      - troubleshooting.md
      - guides/upgrade-and-rollback.md
      - guides/upgrade-notes.md
      - reference/cli.md
      - reference/support-matrix.md
      - reference/compatibility.md
      - reference/performance.md
      - concepts/glossary.md
  - Development:
      - development/code-layout.md
      - development/storage-formats.md
