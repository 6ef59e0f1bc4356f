name: Set up
description: Restore the caches, and install the JDK, Maven and micromamba. The make targets install the rest, including Node.js 26.
runs:
  using: composite
  steps:
    - name: Trust the checkout
      shell: bash
      run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
    - uses: ./.github/actions/java
    # The containers of integration/install mount only the system's directories.
    - name: Copy the JDK to /usr/lib/jvm
      shell: bash
      run: |
        mkdir -p /usr/lib/jvm
        cp -a "$JAVA_HOME/." /usr/lib/jvm/temurin
        echo JAVA_HOME=/usr/lib/jvm/temurin >>"$GITHUB_ENV"
    - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      with:
        init-shell: none
    - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: |
          /go/pkg/mod
          /root/.m2/repository
          ~/.cache/go-build
          ~/.cache/fairlead
        key: ${{ github.workflow }}-${{ hashFiles('**/go.sum', '**/pom.xml') }}
        restore-keys: ${{ github.workflow }}-
