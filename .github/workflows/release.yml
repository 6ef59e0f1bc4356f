name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/gate.yml
  publish:
    needs: gate
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: write
      packages: write
    outputs:
      subjects: ${{ steps.subjects.outputs.checksums }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # A release uses no caches, so that an earlier run cannot affect its contents.
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: ./.github/actions/java
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          init-shell: none
      - name: Check that this tree builds the tagged release
        run: |
          version=$(make -s version)
          if [ "${version%+*}" != "$GITHUB_REF_NAME" ]; then
            echo "::error::Tag $GITHUB_REF_NAME would build $version; check the version in internal/release/release.go"
            exit 1
          fi
      - run: make govulncheck
      - run: make dist
      - uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Push the images and the chart
        shell: bash # Enables pipefail.
        env:
          SIGNING_KEY: ${{ secrets.COSIGN_KEY }}
          COSIGN_PASSWORD: ${{ secrets.COSIGN_PASSWORD }}
        run: |
          if [ -n "$SIGNING_KEY" ]; then
            export COSIGN_KEY="$RUNNER_TEMP/cosign.key"
            (umask 077 && printenv SIGNING_KEY >"$COSIGN_KEY")
          fi
          make push REGISTRY="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" | tee "$RUNNER_TEMP/pushed"
      - name: List the digests of the images, the chart and the files
        id: subjects
        shell: bash
        run: |
          {
            echo 'checksums<<END'
            # make push prints STATE NAME:TAG@sha256:DIGEST. grep fails the step if no line matches.
            sed -nE 's/^[^ ]+ ([^ ]+):[^:]+@sha256:([0-9a-f]{64})$/\2  \1/p' "$RUNNER_TEMP/pushed" | grep .
            cd dist
            grep -v '  images/' checksums.txt
            sha256sum checksums.txt
            echo END
          } >>"$GITHUB_OUTPUT"
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          find dist -path dist/images -prune -o -type f -print0 |
            xargs -0 gh release create "$GITHUB_REF_NAME" --draft --verify-tag \
              --notes "See [the changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
  # This job is separate so that the build and its dependencies cannot request a signing certificate.
  provenance:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      attestations: write
      contents: read
      id-token: write
    steps:
      - uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-checksums: ${{ needs.publish.outputs.subjects }}
