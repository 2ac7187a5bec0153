# Builds, tests, scans, signs and publishes a release's images, then opens a pull request to deploy them.
# It also builds the wheels and the documentation site, and keeps them as artifacts of the run.
# Pushing a tag such as v4.0.0 starts this workflow.
name: release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # Nothing is published unless every suite passes.
  gate:
    uses: ./.github/workflows/suites.yaml

  build:
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    # The images are built from Debian packages, so apt must be configured with Debian's mirrors.
    container: python:3.15-trixie
    timeout-minutes: 30
    steps:
      - run: apt-get update
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - name: Check that the tag matches the project version
        run: |
          grep --line-regexp --fixed-strings "VERSION: Final = \"${GITHUB_REF_NAME#v}\"" charts_py/contract/version.py
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make images
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: images-${{ matrix.arch }}
          path: |
            .novacron/images/*.tar
            .novacron/images/*.json
            .novacron/images/*.txt
          include-hidden-files: true
          compression-level: 0
          if-no-files-found: error

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - run: make wheels docs
      - name: Install each wheel, and check its version and commit
        run: |
          for wheel in dist/*.whl; do
            .venv/bin/uv venv --quiet --clear "$RUNNER_TEMP/venv"
            .venv/bin/uv pip install --quiet --python "$RUNNER_TEMP/venv" "$wheel"
            case $wheel in dist/novacron_runtime-*) command=dwcp ;; *) command=novacron ;; esac
            diff <("$RUNNER_TEMP/venv/bin/$command" --version 2>&1) \
              <(printf '%s %s\ncommit %s\n' "$command" "${GITHUB_REF_NAME#v}" "$(git rev-parse HEAD)")
          done
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: wheels
          path: dist/*
          if-no-files-found: error
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: docs-site
          path: .novacron/site
          include-hidden-files: true
          if-no-files-found: error

  try:
    needs: build
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: images-${{ matrix.arch }}
          path: images
      - name: Start each image with a pod's security restrictions
        run: |
          for image in api consensus dwcp-network operator; do
            name=$(docker load --quiet --input "images/$image.tar" | sed 's/^Loaded image: //')
            docker run --rm --read-only --cap-drop ALL --security-opt no-new-privileges "$name" --version
            mkdir -p "layout/$image"
            tar -xf "images/$image.tar" -C "layout/$image"
          done
      # The consensus image contains every package that the other images contain, so one scan covers all.
      - uses: aquasecurity/trivy-action@ed142fd0673e97e23eac54620cfb913e5ce36c25 # v0.36.0
        with:
          input: layout/consensus
          severity: HIGH,CRITICAL
          ignore-unfixed: true
          exit-code: 1

  publish:
    needs: [gate, packages, try]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      id-token: write
      packages: write
      pull-requests: write
    env:
      # If you change the registry, also change TOKEN in the push step.
      REGISTRY_HOST: ghcr.io
      # For a registry without nested paths, use `novacron-` and set `images.flat: true` in the fleet files.
      IMAGE_PREFIX: novacron/
      # Keyless signing uses this workflow's GitHub identity and records the images in a public transparency log.
      # For private images, sign with your own key (--key) and a --signing-config that omits the log.
      SIGNING: --yes
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: images-*
          path: .novacron/built
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - run: make env
      - name: Combine amd64 and arm64 into multi-arch images
        run: .venv/bin/python -m images join .novacron/built/images-amd64 .novacron/built/images-arm64
      - name: Push, sign and attest
        env:
          TOKEN: ${{ github.token }}
          # These variables point skopeo and cosign to the same credentials file.
          REGISTRY_AUTH_FILE: ${{ runner.temp }}/config.json
          DOCKER_CONFIG: ${{ runner.temp }}
        run: |
          registry=$REGISTRY_HOST/${GITHUB_REPOSITORY_OWNER,,}
          echo "REGISTRY=$registry" >>"$GITHUB_ENV"
          skopeo login "$REGISTRY_HOST" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          read -ra signing <<<"$SIGNING"
          # Each line has the form --digest=api=sha256:...
          sed -n 's/^--digest=//p' .novacron/images/release.txt | while IFS='=' read -r image digest; do
            name=$registry/$IMAGE_PREFIX$image
            skopeo copy --all --preserve-digests \
              "oci-archive:.novacron/images/$image.tar" "docker://$name:${GITHUB_REF_NAME#v}"
            cosign sign "${signing[@]}" "$name@$digest"
            for arch in amd64 arm64; do
              built=.novacron/built/images-$arch
              one=$(sed -n "s/^--digest=$image=//p" "$built/release.txt")
              cosign attest "${signing[@]}" --type spdxjson --predicate "$built/$image.spdx.json" "$name@$one"
            done
          done
      - name: Open a deployment pull request
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          git fetch origin main
          git switch --create "deploy-$GITHUB_REF_NAME" FETCH_HEAD
          xargs .venv/bin/novacron release --registry "$REGISTRY" <.novacron/images/release.txt
          make synth
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git add fleet generated argocd
          git commit --message "Deploy ${GITHUB_REF_NAME#v}" --message 'The images of this release are published and signed.'
          # Force the push, because an earlier run that failed after this line leaves its branch behind.
          git push --force --set-upstream origin "deploy-$GITHUB_REF_NAME"
          gh pr create --fill --base main
