name: Gate
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  test:
    runs-on: ubuntu-latest
    # As root on Debian, the make targets install the packages that they need.
    container: {image: "golang:1.27-bookworm", options: --init}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The compatibility tests build earlier releases.
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/kind
      - run: .ci/run
        env:
          FAIRLEAD_TEST_REQUIRE: node
