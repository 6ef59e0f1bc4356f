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
    - depguard       # the import rules that the layers in ARCHITECTURE.md cannot express
    - errcheck
    - errorlint      # errors are compared with errors.Is and errors.As
    - forbidigo      # YAML is decoded only by internal/safeyaml, which limits its expanded size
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
        console:
          files:
            - "**/bridge/internal/admin/console/*.go"
            - "!$test"
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/bridge/internal/admin/accounthealth$
            - github.com/fairlead/fairlead/bridge/internal/admin/adminclient$
            - github.com/fairlead/fairlead/bridge/internal/admin$
            - github.com/fairlead/fairlead/bridge/internal/admin/apierror$
            - github.com/fairlead/fairlead/bridge/internal/base/problem$
            - github.com/fairlead/fairlead/bridge/internal/core/identity$
            - github.com/fairlead/fairlead/bridge/internal/admin/join$
            - github.com/fairlead/fairlead/bridge/internal/core/identity/sso$
            - github.com/fairlead/fairlead/bridge/internal/base/groupspec$
            # Pure packages with the states and the wording that the CLI also uses.
            - github.com/fairlead/fairlead/bridge/internal/group/pure/diff$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/rollback$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/rollout$
            - github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview$
          deny:
            - {pkg: github.com/fairlead/fairlead/bridge/internal, desc: "the console reads and changes state only through the admin API"}
        group-pure:
          files: ["**/bridge/internal/group/pure/**", "**/bridge/internal/base/groupspec/**", "**/bridge/internal/base/kube/**", "!$test"]
          deny:
            - {pkg: context, desc: "a pure package does no I/O"}
        install-render:
          files: ["**/bridge/internal/install/render/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "rendering reads only the plan"}
            - {pkg: net, desc: "rendering reads only the plan"}
            - {pkg: k8s.io/client-go, desc: "rendering reads only the plan"}
            - {pkg: github.com/fairlead/fairlead/bridge/internal/install/discovery, desc: "rendering reads only the plan"}
        pure:
          files:
            - "**/proto/cats/*.go"
            - "**/proto/link/*.go"
            - "**/internal/health/*.go"
            - "**/internal/reasoncode/*.go"
            - "**/internal/diagnosis/*.go"
            - "**/bridge/internal/core/readiness/*.go"
            - "!$test"
          deny:
            - {pkg: net, desc: "pure: no network"}
            - {pkg: google.golang.org/grpc, desc: "pure: no network"}
            - {pkg: os, desc: "pure: no I/O"}
            - {pkg: database/sql, desc: "pure: no I/O"}
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: '^\w+\.(Unmarshal(Strict)?|New\w*(Decoder|Reader)|YAMLToJSON\w*|ToJSON|(Must)?Parse|ReadFile|FromBytes|ByteReader)$'
          pkg: '^(go\.yaml\.in|gopkg\.in|k8s\.io|sigs\.k8s\.io|github\.com/(ghodss|goccy))/.*yaml'
          msg: decode YAML with internal/safeyaml
        - pattern: '^safeyaml\.(VisitManifests|DecodeWith)$'
          msg: the callback holds a decoder that the process shares, so it must not wait or do I/O
        - pattern: '^clientcmd\.(Load\w*|\w+From(Bytes|KubeConfig|Flags|File\w*)|NewDefault(ClientConfigLoadingRules|PathOptions))$'
          msg: read kubeconfigs with internal/kubeconfig, or through safeyaml.DecodeWith
        - pattern: '^(resource\.(Builder\.(Stream|Stdin|Path|URL|FilenameParam)|NewStreamVisitor)|krusty\.MakeKustomizer)$'
          msg: this function decodes YAML, so measure its input with internal/safeyaml first
        - pattern: '^(genericclioptions\.NewConfigFlags|json\.NewYAMLSerializer|serializer\.CodecFactory\.UniversalDe\w+)$'
          msg: this function decodes YAML without limits; use internal/safeyaml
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
      # These are the YAML reader itself, and code that is in no released program.
      - path: '(^|/)(internal/(safeyaml|testing)|testenv|integration|images)/|_test\.go$'
        linters: [forbidigo]
      # A test helper closes these bodies, which the linter cannot see.
      - path: bridge/internal/core/plugin/.*_test\.go
        linters: [bodyclose]
      # Users' manifests still set these fields, and API servers still honor them.
      - linters: [staticcheck]
        text: 'SA1019: .*\.(DeprecatedServiceAccount|LoadBalancerIP) is deprecated'
      # Long strings.
      - linters: [lll]
        source: '("[^"]{40,}"|`)'
      # Multiline raw strings (configuration, SQL, manifests, help), where only the first line has the quote.
      - linters: [lll]
        path: "(\
          agent/internal/(cloud/identity|cluster/run|config/(accounts|config|docs|secrets)|execute/differential|\
          credentials/(credentials|kubeconfig)|session/compression)_test|\
          bridge/internal/core/store/(operation|wave)|\
          bridge/internal/(core/config/(accounts|docs|policies)|install/armory/settings/check|core/operations/history)_test|\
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
