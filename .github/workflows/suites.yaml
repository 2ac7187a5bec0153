# Runs the suites of tests/suites/registry.py, each in its own job, because together they exceed GitHub's limit of
# six hours for a job. All of them run every week and before a release. ci.yaml runs those that a change affects.
name: suites
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
  workflow_call:
    inputs:
      base:
        description: Run only the suites that the changes since this commit affect, except those that need root.
        type: string
        default: ""

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      suites: ${{ steps.plan.outputs.suites }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"
      - id: plan
        name: Select the suites
        env:
          BASE: ${{ inputs.base }}
        run: |
          if [ "$BASE" ]; then selection=(--since "$BASE"); else selection=(--all); fi
          suites=$(python3 -m tests.suites "${selection[@]}" --matrix)
          echo "suites=$suites" >>"$GITHUB_OUTPUT"

  suite:
    name: ${{ matrix.name }}
    needs: plan
    if: needs.plan.outputs.suites != '[]'
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.plan.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      NOVACRON_DOWNLOAD_TOOLS: 1
      SUITE: ${{ matrix.name }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0 # the upgrade tests run earlier releases
          persist-credentials: false
      # tools/build.py replaces only the outdated binaries of an older cache.
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: .novacron/bin
          key: tools/${{ matrix.tools }}/${{ hashFiles('tools/go/**', 'tools/build.py', 'requirements.lock') }}
          restore-keys: tools/${{ matrix.tools }}/
      - name: Make room for Go's caches, and prepare the kernel for three nodes
        run: |
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet
          sudo modprobe br_netfilter
          sudo sysctl fs.inotify.max_user_instances=8192 kernel.apparmor_restrict_unprivileged_userns=0
      - run: docker build --tag suites .ci
      # The nodes need the host's cgroups, and a /tmp that is not an overlay. New loop devices appear in its /dev.
      # Root's Git trusts the checkout of SUDO_UID, even in the tests that ignore Git's system settings.
      - name: Run the suite as root
        run: |
          docker run --rm --init --privileged --cgroupns host --env CI --env NOVACRON_DOWNLOAD_TOOLS \
            --volume "$PWD:/checkout" --volume /tmp --volume /dev:/dev --volume /lib/modules:/lib/modules:ro \
            --env SUDO_UID="$(stat --format %u .)" \
            suites make test-release ONLY="$SUITE"

  # The jobs above vary from run to run, so a branch protection rule requires this one.
  result:
    needs: [plan, suite]
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - if: needs.suite.result != 'success' && needs.plan.outputs.suites != '[]'
        run: exit 1
