name: Published Spinnaker images
on:
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  newest:
    name: Find the newest release
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      release: ${{ steps.find.outputs.release }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: find
        run: |
          release=$(.ci/newest-spinnaker https://github.com/spinnaker/spinnaker)
          echo "release=$release" >>"$GITHUB_OUTPUT"
  test-upstream:
    name: Spinnaker ${{ matrix.release }}
    needs: newest
    # A failed lookup fails the workflow, but must not keep the other releases from being tested.
    if: ${{ !cancelled() }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - {release: main, registry: ghcr.io/spinnaker, tag: main-latest}
          - release: ${{ needs.newest.outputs.release }}
            registry: ghcr.io/spinnaker
            tag: ${{ needs.newest.outputs.release }}
          - {release: "2026.2", registry: ghcr.io/spinnaker, tag: 2026.2-latest}
          # Spinnaker has announced the removal of this registry. When that happens, use a mirror.
          - release: "1.38"
            registry: us-docker.pkg.dev/spinnaker-community/docker
            tag: spinnaker-1.38.0
            only: hooks endtoend pipelines migrate
          - release: "1.28"
            registry: us-docker.pkg.dev/spinnaker-community/docker
            tag: spinnaker-1.28.10
            only: hooks endtoend pipelines migrate
    runs-on: ubuntu-latest
    container: {image: "golang:1.27-bookworm", options: --init}
    timeout-minutes: 120
    env:
      FAIRLEAD_TEST_CLOUDDRIVERS: ${{ matrix.release }}
      FAIRLEAD_CLOUDDRIVER_IMAGE: ${{ matrix.registry }}/clouddriver:${{ matrix.tag }}
      FAIRLEAD_ORCA_IMAGE: ${{ matrix.registry }}/orca:${{ matrix.tag }}
      FAIRLEAD_FIAT_IMAGE: ${{ matrix.registry }}/fiat:${{ matrix.tag }}
      FAIRLEAD_FRONT50_IMAGE: ${{ matrix.registry }}/front50:${{ matrix.tag }}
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
      - run: make test-upstream ONLY="${{ matrix.only }}"
