version: 2
updates:
  # Dependabot does not read requirements.lock. It proposes releases that pyproject.toml does not allow yet.
  # Run `make lock` on its branch, because the other jobs test the locked versions.
  - package-ecosystem: pip
    directory: /
    schedule: {interval: weekly}
    versioning-strategy: increase-if-necessary
    commit-message: {prefix: dependencies}

  # The consensus image contains etcd. The other modules are tools for the tests.
  # CI runs the suites that use the tool. Run those that need root with `make test-affected`.
  - package-ecosystem: gomod
    directories: ["/tools/go/*"]
    schedule: {interval: weekly}
    commit-message: {prefix: tools}
    groups:
      go-patches:
        patterns: ["*"]
        update-types: [patch]

  # Copy new pins to charts_py/starter/workflow.yaml, which Dependabot does not read. A test checks this.
  # Also copy them to docs/guides/rendered-manifests.md.
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: weekly}
    commit-message: {prefix: ci}
    groups:
      actions:
        patterns: ["*"]
