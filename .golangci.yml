# Each exclusion states its reason.
version: "2"
run:
  timeout: 30m
  # Report missing requirements instead of adding them.
  modules-download-mode: readonly
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
linters:
  default: none
  enable:
    - bodyclose      # response bodies are closed
    - depguard       # import rules (below)
    - errcheck
    - errorlint      # errors are compared with errors.Is and errors.As
    - govet
    - ineffassign
    - lll            # 120 columns, except for long strings, which must stay searchable
    - misspell
    - nilerr         # a detected error is not dropped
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
            - {pkg: database/sql, desc: "agents never access a database"}
            - {pkg: github.com/go-sql-driver/mysql, desc: "agents never access a database"}
            - {pkg: github.com/jackc/pgx, desc: "agents never access a database"}
            - {pkg: github.com/fairlead/fairlead/bridge, desc: "agent and bridge share only proto and internal"}
            - {pkg: cel.dev, desc: "only the bridge evaluates health rules"}
        bridge:
          files: ["**/bridge/**"]
          list-mode: lax
          allow: [github.com/fairlead/fairlead/agent/deploy$] # manifests, no code
          deny:
            - {pkg: github.com/fairlead/fairlead/agent, desc: "agent and bridge share only proto and internal"}
        cli:
          files:
            - "**/bridge/internal/**"
            - "!**/bridge/internal/cli/**"
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/cli, desc: "only the CLI imports its packages"}
        commands:
          files:
            - "**/bridge/internal/cli/*/*.go"
            - "!$test"
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/cli$, desc: "a command does not import the root command"}
        api:
          files:
            - "**/bridge/internal/**"
            - "!**/bridge/internal/api/**"
            - "!**/bridge/internal/armory/**"
            - "!**/bridge/internal/console/**"
            - "!**/bridge/internal/metrics/**"
            - "!$test"
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/api/, desc: "domain packages do not import the API layer"}
        admin:
          files:
            - "**/bridge/internal/api/admin/**"
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/api/respond$
            - github.com/fairlead/fairlead/bridge/internal/identity$
            - github.com/fairlead/fairlead/bridge/internal/identity/sso$
            - github.com/fairlead/fairlead/bridge/internal/store$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "the admin server does not import the handlers that it serves"}
        console:
          files:
            - "**/bridge/internal/console/*.go"
            - "!$test"
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth$
            - github.com/fairlead/fairlead/bridge/internal/api/admin$
            - github.com/fairlead/fairlead/bridge/internal/apierror$
            - github.com/fairlead/fairlead/bridge/internal/legacy$
            - github.com/fairlead/fairlead/bridge/internal/identity$
            - github.com/fairlead/fairlead/bridge/internal/identity/join$
            - github.com/fairlead/fairlead/bridge/internal/identity/sso$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec$
            # Pure packages with the states and the wording that the CLI also uses.
            - github.com/fairlead/fairlead/bridge/internal/group/pure/diff$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/rollback$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/rollout$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "the console reads and changes state only through the admin API"}
        operations:
          files:
            - "**/bridge/internal/operations/**"
            - "!$test"
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/accounts$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/plan$ # decodes manifests, without I/O
            - github.com/fairlead/fairlead/bridge/internal/operations
            - github.com/fairlead/fairlead/bridge/internal/problem$
            - github.com/fairlead/fairlead/bridge/internal/readiness$
            - github.com/fairlead/fairlead/bridge/internal/store$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "operations do not depend on their callers or on sessions"}
        group:
          files: ["**/bridge/internal/group/**", "!$test"]
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/group/
            - github.com/fairlead/fairlead/bridge/internal/legacy$
            - github.com/fairlead/fairlead/bridge/internal/operations
            - github.com/fairlead/fairlead/bridge/internal/readiness$
            - github.com/fairlead/fairlead/bridge/internal/store$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "groups do not depend on their callers or on sessions"}
        group-pure:
          files: ["**/bridge/internal/group/pure/**", "!$test"]
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/group/pure/
            - github.com/fairlead/fairlead/bridge/internal/readiness$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "a pure package does no I/O"}
            - {pkg: context, desc: "a pure package does no I/O"}
        # The layers in the package comment of group. Only the layers above a package may import it.
        group-syncer:
          files: ["**/bridge/internal/group/*/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/syncer$, desc: "imports point down"}
        group-deploy:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/syncer/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/deploy$, desc: "imports point down"}
        group-restore:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/{syncer,deploy}/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/restore$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/query$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/compare$, desc: "imports point down"}
        group-supervise:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/{syncer,deploy,restore,query,compare}/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/supervise$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/check$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/capture$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/verify$, desc: "imports point down"}
        group-desired:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/{syncer,deploy,restore,query,compare,supervise,check,capture,verify}/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/desired$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus$, desc: "imports point down"}
        group-planset:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/{syncer,deploy,restore,query,compare,supervise,check,capture,verify,desired,rolloutstatus}/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/planset$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/tasklease$, desc: "imports point down"}
        group-journal:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/{syncer,deploy,restore,query,compare,supervise,check,capture,verify,desired,rolloutstatus,planset,tasklease}/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/journal$, desc: "imports point down"}
        group-registry:
          files: ["**/bridge/internal/group/*/*.go", "!**/group/{syncer,deploy,restore,query,compare,supervise,check,capture,verify,desired,rolloutstatus,planset,tasklease,journal}/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/registry$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/member$, desc: "imports point down"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/group/job$, desc: "imports point down"}
        install-detect:
          files: ["**/maintenance/install/*/*.go"]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/maintenance/install/render, desc: "detection does not depend on rendering"}
        install-render:
          files: ["**/maintenance/install/render/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "rendering reads only the plan"}
            - {pkg: net, desc: "rendering reads only the plan"}
            - {pkg: k8s.io/client-go, desc: "rendering reads only the plan"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/maintenance/discovery, desc: "rendering reads only the plan"}
        accounts:
          files:
            - "**/bridge/internal/accounts/**"
            - "!$test"
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/config, desc: "accounts do not depend on configuration or on connections"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/plugin, desc: "accounts do not depend on configuration or on connections"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/session$, desc: "accounts do not depend on configuration or on connections"}
        leaves:
          files:
            - "**/bridge/internal/legacy/*.go"
            - "**/bridge/internal/store/*.go"
            - "**/bridge/internal/operations/call/**"
            - "**/bridge/internal/group/pure/groupspec/**"
            - "**/bridge/internal/group/pure/rollout/**"
            - "!$test"
          list-mode: lax
          allow: [github.com/fairlead/fairlead/bridge/internal/legacy$]
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "this package is a leaf"}
        armory:
          files:
            - "**/bridge/internal/**"
            - "!**/bridge/internal/armory/**"
            - "!**/bridge/internal/cli/**"
            - "!**/bridge/internal/accounts/migration/**"
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/armory, desc: "only the wiring, the CLI and migrations depend on Armory support"}
        migration:
          files:
            - "**/bridge/internal/accounts/migration/**"
            - "!$test"
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/armory/definitions$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal/armory, desc: "migrations only read Armory's account definitions"}
        fleet:
          files:
            - "**/agent/internal/**"
            - "!**/agent/internal/fleet/**"
            - "!$test"
          deny:
            - {pkg: github.com/fairlead/fairlead/agent/internal/fleet, desc: "only the agent's wiring imports fleet"}
        cluster:
          files:
            - "**/agent/internal/cluster/**"
            - "!$test"
          deny:
            - {pkg: github.com/fairlead/fairlead/agent/internal/session, desc: "cluster does not depend on its callers"}
            - {pkg: github.com/fairlead/fairlead/agent/internal/execute, desc: "cluster does not depend on its callers"}
        pure:
          files:
            - "**/proto/cats/*.go"
            - "**/proto/link/*.go"
            - "**/internal/health/*.go"
            - "**/internal/reasoncode/*.go"
            - "**/internal/diagnosis/*.go"
            - "**/bridge/internal/readiness/*.go"
            - "!$test"
          deny:
            - {pkg: net, desc: "pure: no network"}
            - {pkg: google.golang.org/grpc, desc: "pure: no network"}
            - {pkg: os, desc: "pure: no I/O"}
            - {pkg: database/sql, desc: "pure: no I/O"}
    errcheck:
      # A failed write to standard output cannot be reported.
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
        - -ST1000 # package comments are checked in review
        - -ST1003 # generated protobuf names appear in our own names
        - -ST1020 # one comment can describe several declarations
        - -ST1021
        - -ST1022
        - -QF*    # style suggestions
  exclusions:
    rules:
      # The error of a deferred Close after reading does not matter.
      - linters: [errcheck]
        source: "^\\s*defer .*\\.(Close|Body\\.Close)\\(\\)"
      # A test helper closes these bodies, which the linter cannot see.
      - path: bridge/internal/plugin/.*_test\.go
        linters: [bodyclose]
      # Long strings.
      - linters: [lll]
        source: '("[^"]{40,}"|`)'
      # Multiline raw strings (configuration, SQL, manifests, help), where only the first line has the quote.
      - linters: [lll]
        path: "(\
          agent/internal/(cloud/identity|cluster/run|config/(accounts|config|docs|secrets)|execute/differential|\
          credentials/(credentials|kubeconfig)|session/compression)_test|\
          bridge/internal/store/(operation|wave)|\
          bridge/internal/(config/(accounts|docs|policies)|armory/settings/check|operations/history)_test|\
          repocheck/limits_test|integration/operations/kubelet_test|internal/kubeconfig/files_test|\
          testenv/(kubesvc|embedded/(definition|differential)_test))\\.go$"
      # Kubernetes still creates Endpoints, and Clouddriver's views show them.
      - path: testenv/controllers/
        linters: [staticcheck]
        text: "SA1019: (k8s.io/api/core/|core)v1.Endpoint"
    paths:
      - proto/gen # generated
formatters:
  enable: [gofmt]
  exclusions:
    paths: [proto/gen]
