# Fails a pull request if the generated manifests are out of date, if the app's tests fail, or if the change is
# dangerous or would be refused by the API server. It also keeps one comment up to date with the diff and its effect on
# the clusters. Require the checks `manifests__SUFFIX__` and `report__SUFFIX__` before merging.
#
# Do not add a path filter. An app, a kustomization or a hand-written Application can read any file of the repository,
# and GitHub counts a skipped job as passed.
#
# To update this file, delete it, run `novacron init`, and use `git diff` to restore your own changes.
name: novacron__SUFFIX__
on:
  pull_request:
  # Two pull requests that each pass can merge into manifests that are out of date.
  merge_group:
  push:
    branches: __BRANCHES__ # the branch that Argo CD syncs

env:
  FAIL_ON: danger # the lowest severity that fails a pull request: notice, warning or danger
  # Another version can generate different manifests, so use the same versions on your workstation.
  HELM_VERSION: v4.3.3
  KUSTOMIZE_VERSION: v5.8.3

permissions:
  contents: read

concurrency:
  group: novacron__SUFFIX__-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    working-directory: __DIRECTORY__

jobs:
  # This job runs the pull request's app and dependencies, and fetches the charts that it names. Give it no secret and
  # no write permission.
  manifests:
    name: manifests__SUFFIX__
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    outputs:
      check: ${{ steps.check.outcome }}
      warnings: ${{ steps.check.outputs.warnings }}
    steps:
      # Fetch the whole history, because an override can name any commit of the base branch.
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
          cache: pip
          cache-dependency-path: |
            **/requirements.txt
            **/constraints.txt
      - name: Install Helm and kustomize
        shell: bash
        run: |
          tools="$RUNNER_TEMP/tools"
          mkdir "$tools"
          echo "$tools" >> "$GITHUB_PATH"
          curl -fsSL --retry 3 --speed-time 30 "https://get.helm.sh/helm-$HELM_VERSION-linux-amd64.tar.gz" |
            tar -xz -C "$tools" --strip-components 1 linux-amd64/helm
          release="https://github.com/kubernetes-sigs/kustomize/releases/download/kustomize%2F$KUSTOMIZE_VERSION"
          curl -fsSL --retry 3 --speed-time 30 "$release/kustomize_${KUSTOMIZE_VERSION}_linux_amd64.tar.gz" |
            tar -xz -C "$tools" kustomize
      - run: pip install --requirement requirements.txt
      - id: check
        run: novacron ci check
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ~/.cache/novacron/sources
          key: novacron__SUFFIX__-sources-${{ github.run_id }}
          restore-keys: novacron__SUFFIX__-sources-
      - name: Fail on a danger, a refused update or a failing test of the app
        # Only this job can render charts and kustomizations, so its report decides.
        run: novacron ci review --fail-on "$FAIL_ON"

  # This job holds the credentials, so it must run nothing from the pull request. For the same reason, it uses no
  # cache and no artifact, which the job above could have written.
  report:
    name: report__SUFFIX__
    needs: manifests
    if: ${{ !cancelled() && github.event_name == 'pull_request' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      pull-requests: write
    env:
      FLEET_DIRECTORY: __DIRECTORY__
      # Git checks out symlinks as plain files, runs no filters, and takes no committed directory for a repository.
      GIT_CONFIG_NOSYSTEM: 1
      GIT_CONFIG_COUNT: 2
      GIT_CONFIG_KEY_0: core.symlinks
      GIT_CONFIG_VALUE_0: "false"
      GIT_CONFIG_KEY_1: safe.bareRepository
      GIT_CONFIG_VALUE_1: explicit
    steps:
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - id: install
        name: Install the base branch's NovaCron
        # This fails if the base branch has no NovaCron yet, or one that is too old to write this report.
        continue-on-error: true
        working-directory: .
        run: |
          git -c core.symlinks=true worktree add --quiet --detach "$RUNNER_TEMP/base" HEAD^1
          cd "$RUNNER_TEMP/base/$FLEET_DIRECTORY"
          sed -i 's/^novacron-cli\[synth\]/novacron-cli/' requirements.txt # the diff needs no Node.js
          pip install --requirement requirements.txt
          novacron ci --help > /dev/null
      - name: Pass without a report only if the pull request adds or upgrades NovaCron
        if: steps.install.outcome == 'failure'
        env:
          MANIFESTS: ${{ needs.manifests.result }}
        run: |
          echo "The base branch has no NovaCron that can review this change. Read the first job's summary." |
            tee -a "$GITHUB_STEP_SUMMARY"
          [ "$(git diff --name-only HEAD^1 -- requirements.txt constraints.txt)" ] && [ "$MANIFESTS" = success ]
      - id: report
        name: Write the report
        if: steps.install.outcome == 'success'
        env:
          CHECK: ${{ needs.manifests.outputs.check == 'success' && 'success' || 'failure' }}
          MANIFESTS: ${{ needs.manifests.result }}
          # The pull request's code controls this text. Never expand it in a script.
          NOVACRON_SYNTH_WARNINGS: ${{ needs.manifests.outputs.warnings }}
        run: novacron ci report --synth-check "$CHECK" --manifests-job "$MANIFESTS" > "$RUNNER_TEMP/review.md"
      - name: Create or update the comment
        # Pull requests from forks cannot write comments. Their report is in the job summary.
        if: >-
          !cancelled() && steps.report.outcome != 'skipped' &&
          github.event.pull_request.head.repo.full_name == github.repository
        env:
          GH_TOKEN: ${{ github.token }}
          PULL_REQUEST: ${{ github.event.pull_request.number }}
        run: novacron ci comment < "$RUNNER_TEMP/review.md"
      - name: Validate the manifests with a server-side dry run
        # This runs only if the secret NOVACRON_KUBECONFIG exists. Name each of its contexts after a region, for
        # example production/us-east-1. A dry run needs the same permissions as applying the manifests, and anyone
        # who can push a branch to this repository can read the secret by editing this workflow.
        if: needs.manifests.result == 'success' && steps.install.outcome == 'success'
        env:
          NOVACRON_KUBECONFIG: ${{ secrets.NOVACRON_KUBECONFIG }}
        run: |
          [ "$NOVACRON_KUBECONFIG" ] || exit 0
          # Take only the manifests from the pull request. Everything else comes from the base branch.
          cd "$RUNNER_TEMP/base/$FLEET_DIRECTORY"
          git restore --source "$GITHUB_SHA" -- generated
          novacron ci dry-run
