# Scans the dependencies and the latest release weekly for newly disclosed vulnerabilities (CVEs).
# Release images are scanned before they are published: see release.yaml.
name: scan
on:
  schedule:
    - cron: "17 4 * * 1"
  push:
    branches: [main]
    paths: [requirements.lock, tools/go/etcd/go.sum, .github/workflows/scan.yaml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      # Trivy recognizes a Python lock file only if it is named requirements.txt.
      - run: |
          mkdir parts
          cp requirements.lock parts/requirements.txt
          cp tools/go/etcd/go.mod tools/go/etcd/go.sum parts/
      - uses: aquasecurity/trivy-action@ed142fd0673e97e23eac54620cfb913e5ce36c25 # v0.36.0
        with:
          scan-type: fs
          scan-ref: parts
          scanners: vuln
          severity: HIGH,CRITICAL
          ignore-unfixed: true
          exit-code: 1

  images:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      packages: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          fetch-depth: 0
      - name: Find the latest published version
        id: newest
        env:
          TOKEN: ${{ github.token }}
          REGISTRY_AUTH_FILE: ${{ runner.temp }}/config.json
        run: |
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for tag in $(git -c versionsort.suffix=- tag --list 'v*' --sort=-version:refname); do
            image=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/novacron/consensus:${tag#v}
            if output=$(skopeo inspect --raw "docker://$image" 2>&1); then
              echo "image=$image" >>"$GITHUB_OUTPUT"
              break
            fi
            # A release that failed before publishing has a tag but no image.
            grep --extended-regexp '(manifest|name) unknown' <<<"$output" || { echo "$output"; exit 1; }
          done
      # The consensus image contains every package that the other images contain, so one scan covers all.
      - if: steps.newest.outputs.image != ''
        uses: aquasecurity/trivy-action@ed142fd0673e97e23eac54620cfb913e5ce36c25 # v0.36.0
        env:
          TRIVY_USERNAME: ${{ github.actor }}
          TRIVY_PASSWORD: ${{ github.token }}
        with:
          image-ref: ${{ steps.newest.outputs.image }}
          severity: HIGH,CRITICAL
          ignore-unfixed: true
          exit-code: 1
