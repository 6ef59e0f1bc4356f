name: Set up Java
description: Install the JDK and Maven that build the plugin. It uses no cache, so a release can use it.
runs:
  using: composite
  steps:
    - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
      with:
        distribution: temurin
        java-version: "25"
    # Debian and conda-forge have only older versions.
    - name: Install Maven
      shell: bash
      env:
        VERSION: 3.10.3
        SHA512: 7d3df2acfb4fd2a6e0e2bd19509e336484cc7c205e6c26bdba4cf5656a6513ee64d97e8de0350eb484b8e905c9b4b0058b9a14086293fed788599b593a3c16ff
      run: |
        cd "$RUNNER_TEMP"
        archive=apache-maven-$VERSION-bin.tar.gz
        curl --fail --silent --show-error --location --retry 3 --output "$archive" \
          "https://archive.apache.org/dist/maven/maven-3/$VERSION/binaries/$archive"
        sha512sum --check <<<"$SHA512  $archive"
        tar --extract --file "$archive"
        echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
