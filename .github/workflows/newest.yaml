# Tests the newest dependencies that pyproject.toml allows. Users get these from `pip install`, whereas the other
# workflows test the versions in requirements.lock.
name: newest
on:
  schedule:
    - cron: "43 4 * * 2"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      NOVACRON_DOWNLOAD_TOOLS: 1
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - id: install
        name: Install the newest allowed versions
        run: |
          make lock
          git diff --unified=0 requirements.lock | grep '^[-+][a-z]' || true
          make env
      - name: Check that the generated manifests stay the same
        run: .venv/bin/novacron synth --check
      - if: ${{ !cancelled() && steps.install.outcome == 'success' }}
        run: make test test-extended
      - if: ${{ !cancelled() && steps.install.outcome == 'success' }}
        run: .venv/bin/mypy
