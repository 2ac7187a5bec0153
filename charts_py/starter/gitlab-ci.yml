include:
  - local: .gitlab/novacron*.yml # one file for each fleet

# Run one pipeline for each merge request, and one for each push to the default branch or the branch that Argo CD syncs.
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    - if: __IS_SYNCED_BRANCH__
