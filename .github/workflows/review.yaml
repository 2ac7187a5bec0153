# Keeps one comment in each pull request up to date with the diff of the manifests and its effect on the clusters.
# Pull requests from forks cannot write comments. Their report is in the job summary. ci.yaml checks that the manifests
# are up to date in the merge queue and on main.
name: review
on:
  pull_request:
    paths: [fleet/**, generated/**, argocd/**]

permissions:
  contents: read

concurrency:
  group: review-${{ github.event.pull_request.number }}
  cancel-in-progress: true

jobs:
  # This job runs the pull request's code. Give it no secret and no write permission.
  manifests:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - run: pip install './charts_py[synth]'
      - run: novacron synth --check
      - name: Write the report with the pull request's NovaCron, and with the runner's Helm for add-on charts
        run: novacron diff HEAD^1 --fetch --markdown --full --synth-check success >> "$GITHUB_STEP_SUMMARY"

  # This job holds the write token, so it must run nothing from the pull request.
  review:
    needs: manifests
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      pull-requests: write
    env:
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
      - name: Install the base branch's NovaCron
        run: |
          git -c core.symlinks=true worktree add --quiet --detach "$RUNNER_TEMP/base" HEAD^1
          cd "$RUNNER_TEMP/base"
          awk '/^[a-z]/ { keep = /^(jsonschema-rs|msgspec|pyyaml|zstandard)==/ } keep' requirements.lock > locked.txt
          pip install --require-hashes --requirement locked.txt
          pip install ./charts_py
      - id: report
        name: Write the report
        env:
          CHECK: ${{ needs.manifests.result == 'success' && 'success' || 'failure' }}
          RUN_URL: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
        run: |
          # With only Git on its PATH, the diff cannot build the pull request's kustomizations.
          mkdir "$RUNNER_TEMP/bin"
          ln -s "$(command -v git)" "$RUNNER_TEMP/bin/git"
          report() {
            program=$(command -v novacron) &&
              PATH="$RUNNER_TEMP/bin" "$program" diff HEAD^1 --markdown --synth-check "$CHECK" "$@"
          }
          if ! report --report-url "$RUN_URL" > "$RUNNER_TEMP/review.md"; then
            printf '### What this changes in the clusters\n\n%s\n' \
              "\`novacron diff\` failed; see [the log]($RUN_URL). Run \`make synth\` and commit the result." \
              > "$RUNNER_TEMP/review.md"
            exit 1
          fi
          report --full >> "$GITHUB_STEP_SUMMARY"
      - name: Create or update the comment
        if: >-
          !cancelled() && steps.report.outcome != 'skipped' &&
          github.event.pull_request.head.repo.full_name == github.repository
        env:
          GH_TOKEN: ${{ github.token }}
          ISSUES: repos/${{ github.repository }}/issues
          NUMBER: ${{ github.event.pull_request.number }}
        run: |
          ours='.[] | select(.user.login == "github-actions[bot]")
            | select(.body | startswith("### What this changes in the clusters")) | .id'
          comment=$(gh api --paginate "$ISSUES/$NUMBER/comments" --jq "$ours" | head -n 1)
          if [ "$comment" ]; then
            gh api --silent --method PATCH "$ISSUES/comments/$comment" --field "body=@$RUNNER_TEMP/review.md"
          elif [ "$(tail -n 1 "$RUNNER_TEMP/review.md")" != '**Nothing changes in the clusters.**' ]; then
            gh api --silent "$ISSUES/$NUMBER/comments" --field "body=@$RUNNER_TEMP/review.md"
          fi
