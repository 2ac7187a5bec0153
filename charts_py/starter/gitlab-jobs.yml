# Fails a merge request if the generated manifests are out of date, if the app's tests fail, or if the change is
# dangerous or would be refused by the API server. It also keeps one note up to date with the diff and its effect on the
# clusters. Findings and risks appear in the Code Quality report. Enable "Pipelines must succeed".
#
# Do not add `rules: changes`. An app, a kustomization or a hand-written Application can read any file of the repository.
#
# The note needs a token with the role Reporter and the scope `api`: a project access token or, on GitLab.com Free, the
# personal access token of a dedicated user. Store it in the masked, unprotected CI/CD variable NOVACRON_GITLAB_TOKEN,
# with the environment scope `novacron-report`. That scope keeps the token from the merge request's app and
# dependencies. Anyone who can push a branch can still read it by editing this file.
#
# To update this file, delete it, run `novacron init --ci gitlab`, and use `git diff` to restore your own changes.
.novacron-job__SUFFIX__:
  image: python:3.15
  timeout: 20m
  interruptible: true
  # A default script, cache or service could run the merge request's code next to the token.
  inherit:
    default: [tags]
  variables:
    FLEET_DIRECTORY: __DIRECTORY__
    GIT_DEPTH: "0"
  before_script:
    - work=$(mktemp -d)
    - echo '[]' > novacron-code-quality.json
  artifacts:
    when: always
    paths: [novacron-report.html]
    reports:
      codequality: novacron-code-quality.json

# This job and the next run the merge request's app and dependencies, and fetch the charts that it names. Give them no
# secret.
novacron-manifests__SUFFIX__:
  extends: .novacron-job__SUFFIX__
  needs: []
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    - if: __IS_SYNCED_BRANCH__ # the branch that Argo CD syncs
  variables:
    # Another version can generate different manifests, so use the same versions on your workstation.
    HELM_VERSION: v4.3.3
    KUSTOMIZE_VERSION: v5.8.3
  script:
    - &install |
      if [ "${NOVACRON_GITLAB_TOKEN:+set}" ]; then
        echo "This job must not see NOVACRON_GITLAB_TOKEN. Set the variable's environment scope to novacron-report."
        exit 1
      fi
      cd "$FLEET_DIRECTORY"
      export PATH="$work:$PATH"
      curl -fsSL --retry 3 --speed-time 30 "https://get.helm.sh/helm-$HELM_VERSION-linux-amd64.tar.gz" |
        tar -xz -C "$work" --strip-components 1 linux-amd64/helm
      release="https://github.com/kubernetes-sigs/kustomize/releases/download/kustomize%2F$KUSTOMIZE_VERSION"
      curl -fsSL --retry 3 --speed-time 30 "$release/kustomize_${KUSTOMIZE_VERSION}_linux_amd64.tar.gz" |
        tar -xz -C "$work" kustomize
      pip install --requirement requirements.txt
    - novacron ci check

# Only this job renders charts and kustomizations for the diff, so its report decides.
novacron-review__SUFFIX__:
  extends: novacron-manifests__SUFFIX__
  needs:
    - {job: novacron-manifests__SUFFIX__, artifacts: false}
  variables:
    FAIL_ON: danger # the lowest severity that fails a merge request: notice, warning or danger
    NOVACRON_CACHE_DIR: $CI_PROJECT_DIR/.novacron-cache
  cache:
    key: novacron__SUFFIX__-$CI_COMMIT_REF_SLUG # one for each branch, because the branch's code can write to it
    paths: [.novacron-cache]
    when: always
  script:
    - *install
    - novacron ci review --fail-on "$FAIL_ON"

# This job holds the token, so it must run nothing from the merge request. For the same reason, it uses no cache, no
# artifact and no earlier clone, which the jobs above could have written.
.novacron-report__SUFFIX__:
  extends: .novacron-job__SUFFIX__
  needs:
    - {job: novacron-manifests__SUFFIX__, artifacts: false}
  environment:
    name: novacron-report
    action: verify # receive the environment's variables without recording a deployment
  variables:
    GIT_STRATEGY: clone
    GIT_CHECKOUT: "false"
    GIT_SUBMODULE_STRATEGY: none
  script:
    - |
      token=${NOVACRON_GITLAB_TOKEN:-}
      unset NOVACRON_GITLAB_TOKEN
      # Git checks out symlinks as plain files, runs no filters, and takes no committed directory for a repository.
      export GIT_CONFIG_NOSYSTEM=1 GIT_CONFIG_COUNT=2 GIT_CONFIG_KEY_0=core.symlinks GIT_CONFIG_VALUE_0=false
      export GIT_CONFIG_KEY_1=safe.bareRepository GIT_CONFIG_VALUE_1=explicit
      base=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-$CI_MERGE_REQUEST_DIFF_BASE_SHA}
      git worktree add --quiet --detach "$work/head" "$CI_COMMIT_SHA"
      git -c core.symlinks=true worktree add --quiet --detach "$work/base" "$base"
      cd "$work/head/$FLEET_DIRECTORY"
    - |
      # This fails if the target branch has no NovaCron yet, or one that is too old to write this report.
      install() (
        cd "$work/base/$FLEET_DIRECTORY" &&
          sed -i 's/^novacron-cli\[synth\]/novacron-cli/' requirements.txt && # the diff needs no Node.js
          pip install --requirement requirements.txt &&
          novacron ci --help > /dev/null
      )
      if ! install; then
        echo "The target branch has no NovaCron that can review this change. Read the review job's artifacts."
        # Pass without a report only if the merge request adds or upgrades NovaCron.
        [ "$(git diff --name-only "$base" HEAD -- requirements.txt constraints.txt)" ] || exit 1
        exit 0
      fi
    - novacron ci report --synth-check "$CHECK" > "$work/note.md" || failed=1
    - cat "$work/note.md"
    - NOVACRON_GITLAB_TOKEN=$token novacron ci comment < "$work/note.md"
    - exit "${failed:-0}"

# A job cannot read the result of another one, so exactly one of these two jobs runs.
novacron-report__SUFFIX__:
  extends: .novacron-report__SUFFIX__
  variables: {CHECK: success}
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"

novacron-report-failure__SUFFIX__:
  extends: .novacron-report__SUFFIX__
  variables: {CHECK: failure}
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
      when: on_failure
