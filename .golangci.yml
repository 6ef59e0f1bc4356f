# Every exclusion says why.
version: "2"
run:
  timeout: 30m
  # What a module lacks is said, not fetched behind its back.
  modules-download-mode: readonly
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
linters:
  default: none
  enable:
    - bodyclose      # an answer's body is closed
    - depguard       # who may know whom (below)
    - errcheck
    - errorlint      # errors are compared by meaning
    - govet
    - ineffassign
    - lll            # a line ends before column 120, but for texts: they are searched for as they are printed
    - misspell
    - nilerr         # an error that was found is not dropped
    - nolintlint     # an exception names its linter and its reason
    - rowserrcheck
    - sqlclosecheck
    - staticcheck
    - unconvert
    - unused
    - wastedassign
  settings:
    depguard:
      rules:
        agent:
          files: ["**/agent/**"]
          deny:
            - {pkg: database/sql, desc: "an agent never speaks to a database"}
            - {pkg: github.com/go-sql-driver/mysql, desc: "an agent never speaks to a database"}
            - {pkg: github.com/fairlead/fairlead/bridge, desc: "agent and bridge meet only in proto and internal"}
        bridge:
          files: ["**/bridge/**"]
          list-mode: lax
          allow: [github.com/fairlead/fairlead/agent/deploy$] # manifests, no code
          deny:
            - {pkg: github.com/fairlead/fairlead/agent, desc: "agent and bridge meet only in proto and internal"}
        admin:
          files: ["**/bridge/internal/admin/*.go"]
          list-mode: lax # what is allowed is more exact than what is denied
          allow: [github.com/fairlead/fairlead/bridge/internal/api/respond, github.com/fairlead/fairlead/bridge/internal/identity$, github.com/fairlead/fairlead/bridge/internal/store$]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "admin serves what rooms give it, and knows none of them"}
        console:
          files: ["**/bridge/internal/console/*.go", "!$test"]
          list-mode: lax
          allow: [github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth$, github.com/fairlead/fairlead/bridge/internal/api/admin$, github.com/fairlead/fairlead/bridge/internal/identity$, github.com/fairlead/fairlead/bridge/internal/identity/join$, github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec$]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "the console knows the admin API alone"}
        armory:
          files: ["**/bridge/internal/**", "!**/bridge/internal/armory/**", "!**/bridge/internal/cli/**", "!**/bridge/internal/accounts/migration/**"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/armory, desc: "armory can be deleted some day: only bridge, its commands and migration know it"}
        pure:
          files: ["**/proto/cats/*.go", "**/proto/link/*.go", "**/internal/health/*.go", "!$test"]
          deny:
            - {pkg: net, desc: "pure: no network"}
            - {pkg: google.golang.org/grpc, desc: "pure: no network"}
            - {pkg: os, desc: "pure: no I/O"}
            - {pkg: database/sql, desc: "pure: no I/O"}
    errcheck:
      # Text for a person: when standard output is gone there is nobody to tell.
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln]
    lll:
      line-length: 120
      tab-width: 4
    misspell:
      locale: ""
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      checks:
        - all
        - -ST1000 # packages whose name says it all need no comment, and commands have theirs
        - -ST1003 # generated names of proto fields appear in ours
        - -ST1020 # "Name: what it is" begins a comment as well as "Name is what it is"
        - -ST1021
        - -ST1022
        - -QF*    # matters of taste
  exclusions:
    rules:
      # A deferred Close of something that was only read has nobody to tell.
      - linters: [errcheck]
        source: "^\\s*defer .*\\.(Close|Body\\.Close)\\(\\)"
      # Closed by the helper that made them, with the test; the linter does not look into it.
      - path: bridge/internal/plugin/.*_test\.go
        linters: [bodyclose]
      # Long texts.
      - linters: [lll]
        source: '("[^"]{40,}"|`)'
      # Configurations, SQL, objects and help over several lines, whose first alone has the quote.
      - linters: [lll]
        path: "(\
          agent/internal/(cloud/identity|cluster/run|config/(accounts|config|docs|secrets)|execute/differential|\
          credentials/(credentials|kubeconfig)|session/compression)_test|\
          bridge/internal/cli/(root|migratecmd/armory)|bridge/internal/identity/join/(configuration|scripts)|bridge/internal/store/(operation|armorywave)|\
          bridge/internal/(config/(accounts|docs|policies)|armory/settings/check|operations/history)_test|\
          docs/limits_test|integration/operations/kubelet_test|internal/kubeconfig/files_test|\
          testenv/(kubesvc|embedded/(definition|differential)_test))\\.go$"
      # Kubernetes itself still makes Endpoints, and views show them.
      - path: testenv/controllers/
        linters: [staticcheck]
        text: "SA1019: (k8s.io/api/core/|core)v1.Endpoint"
    paths:
      - proto/gen # generated
formatters:
  enable: [gofmt]
  exclusions:
    paths: [proto/gen]
