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
    container: {image: "golang:1.26-bookworm", options: --init --privileged}
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: make test-all
  govulncheck:
    runs-on: ubuntu-latest
    container: {image: "golang:1.26-bookworm", options: --init}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make govulncheck
