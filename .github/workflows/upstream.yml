name: Published Spinnaker images
on:
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test-upstream:
    strategy:
      fail-fast: false
      matrix:
        release: ["2026.2", main]
    runs-on: ubuntu-latest
    container: {image: "golang:1.26-bookworm", options: --init}
    timeout-minutes: 120
    env:
      FAIRLEAD_TEST_CLOUDDRIVERS: ${{ matrix.release }}
      FAIRLEAD_CLOUDDRIVER_IMAGE: ghcr.io/spinnaker/clouddriver:${{ matrix.release }}-latest
      FAIRLEAD_ORCA_IMAGE: ghcr.io/spinnaker/orca:${{ matrix.release }}-latest
      FAIRLEAD_FIAT_IMAGE: ghcr.io/spinnaker/fiat:${{ matrix.release }}-latest
      FAIRLEAD_FRONT50_IMAGE: ghcr.io/spinnaker/front50:${{ matrix.release }}-latest
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      # The runner mounts its Docker socket in the container. The tests only copy /opt/SERVICE out of each image.
      - name: Install the Docker client
        run: |
          micromamba create --yes --override-channels --channel conda-forge --prefix /opt/docker docker-cli
          ln -s /opt/docker/bin/docker /usr/local/bin/docker
      - name: Pull the images and record their digests
        run: |
          for image in "$FAIRLEAD_CLOUDDRIVER_IMAGE" "$FAIRLEAD_ORCA_IMAGE" "$FAIRLEAD_FIAT_IMAGE" \
            "$FAIRLEAD_FRONT50_IMAGE"; do
            docker pull --quiet "$image"
            docker image inspect --format '* {{index .RepoDigests 0}}' "$image" >>"$GITHUB_STEP_SUMMARY"
          done
      - run: make test-upstream
