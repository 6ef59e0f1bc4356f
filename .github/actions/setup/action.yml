name: Set up
description: Restore the caches and install micromamba. The make targets install everything else.
runs:
  using: composite
  steps:
    - name: Trust the checkout
      shell: bash
      run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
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
