name: Full suite
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  # Tests that need Clouddriver or Orca skip on this runner, and the summary lists them.
  # upstream.yml tests against the published Clouddriver and Orca.
  test-all:
    runs-on: ubuntu-latest
    # The step "containers" starts a Docker daemon in private namespaces.
    container: {image: "golang:1.27-bookworm", options: --init --privileged}
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/kind
      - run: make test-all
        env:
          FAIRLEAD_TEST_REQUIRE: node
  # Each run has new seeds. A failure prints its history and the command that repeats it.
  robustness:
    runs-on: ubuntu-latest
    container: {image: "golang:1.27-bookworm", options: --init}
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        step: [robustness, postgres-robustness]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # Some histories run the previous release.
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: make soak ONLY="$STEP"
        env:
          STEP: ${{ matrix.step }}
  # This job runs Spinnaker's official images. For more memory or disk, name a larger runner in the variable.
  quickstart:
    runs-on: ${{ vars.QUICKSTART_RUNNER || 'ubuntu-latest' }}
    container: {image: "golang:1.27-bookworm", options: --init}
    timeout-minutes: 180
    env:
      FAIRLEAD_SPINNAKER_CLONE: /opt/spinnaker-clone
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/kind
      - run: apt-get update && apt-get install --yes --no-install-recommends jq
      - name: Fetch the release of Spinnaker that the quick start uses
        run: |
          tag=$(grep -oP 'spinnaker/spinnaker \Kspinnaker-release-\S+' docs/guides/new-spinnaker.md)
          git init --quiet --bare "$FAIRLEAD_SPINNAKER_CLONE"
          git -C "$FAIRLEAD_SPINNAKER_CLONE" fetch --depth 1 https://github.com/spinnaker/spinnaker tag "$tag"
      - run: make test-all ONLY=quickstart
        env:
          FAIRLEAD_TEST_REQUIRE: node spinnaker-kustomize
  govulncheck:
    runs-on: ubuntu-latest
    container: {image: "golang:1.27-bookworm", options: --init}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make govulncheck
