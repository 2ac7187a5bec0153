name: ci
on:
  push:
    branches: [main]
  pull_request:
  merge_group:

permissions:
  contents: read

concurrency:
  # Each push tests only its own changes, so a later push must not cancel it.
  group: ci-${{ github.event_name == 'push' && github.sha || github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    name: ci (${{ matrix.job }})
    strategy:
      fail-fast: false
      matrix:
        include:
          - {job: run, command: bash .ci/run}
          - {job: image-python, command: make test-image-python}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      NOVACRON_DOWNLOAD_TOOLS: 1
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0 # the upgrade test runs the generator of an earlier commit
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          # The last version becomes python3. The images use 3.13.
          python-version: |
            3.13
            3.15
      # tools/build.py replaces only the outdated binaries of an older cache.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: .novacron/bin
          key: tools-${{ matrix.job }}-${{ hashFiles('tools/go/**', 'tools/build.py', 'requirements.lock') }}
          restore-keys: tools-${{ matrix.job }}-
      - run: ${{ matrix.command }}

  affected:
    uses: ./.github/workflows/suites.yaml
    with:
      # A pull request is tested as a merge commit, whose first parent is the default.
      base: ${{ github.event_name == 'push' && !github.event.created && github.event.before || github.event.merge_group.base_sha || 'HEAD^' }}

  macos:
    runs-on: macos-15
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - run: python -m pip install './charts_py[synth]'
      - name: Create and generate a repository outside the checkout
        working-directory: ${{ runner.temp }}
        run: |
          novacron --version
          novacron init --app platform
          novacron synth --root platform
      - name: Check that macOS generates the same manifests as Linux
        run: novacron synth --check
