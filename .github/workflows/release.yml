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
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # A release uses no caches, so that an earlier run cannot affect its contents.
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "17"
      - uses: mamba-org/setup-micromamba@v2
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
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Push the images and the chart
        env:
          SIGNING_KEY: ${{ secrets.COSIGN_KEY }}
          COSIGN_PASSWORD: ${{ secrets.COSIGN_PASSWORD }}
        run: |
          if [ -n "$SIGNING_KEY" ]; then
            export COSIGN_KEY="$RUNNER_TEMP/cosign.key"
            (umask 077 && printenv SIGNING_KEY >"$COSIGN_KEY")
          fi
          make push REGISTRY="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          find dist -path dist/images -prune -o -type f -print0 |
            xargs -0 gh release create "$GITHUB_REF_NAME" --draft --verify-tag \
              --notes "See [the changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
