# For the Prometheus Operator. Made of rules.yml by: go test ./operator -run PrometheusRule -update
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: fairlead
  namespace: spinnaker
spec:
  groups:
  - name: fairlead
    rules:
    - alert: FairleadBridgeDatabaseDown
      expr: fairlead_bridge_database_up == 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "Bridge {{ $labels.instance }} has no database."
        description: "Deploys go on; what Spinnaker shows stands still, and changes wait in the agents."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadBridgeDatabaseDown.md
    - alert: FairleadBridgeNotReady
      expr: fairlead_bridge_ready == 0
      for: 3m
      labels: {severity: critical}
      annotations:
        summary: "Bridge {{ $labels.instance }} has not started completely."
        description: "Its /readyz says what it waits for. Its Clouddriver has no accounts of agents yet."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadBridgeNotReady.md
    - alert: FairleadNoBridge
      # A bridge that is gone takes its own series along.
      expr: absent(fairlead_bridge_info)
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: "Prometheus scrapes no bridge."
        description: "None runs, or none is scraped any more: then no other alert about bridges and accounts can fire either."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadNoBridge.md
    - alert: FairleadPluginNotCalling
      # Over a network (bridges of their own) each Clouddriver calls one of the bridges.
      expr: >-
        (fairlead_bridge_plugin_calling{from="pod"} == 0 and on (instance) fairlead_bridge_ready == 1)
        or max by (from) (fairlead_bridge_plugin_calling{from="network"}) == 0
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: "No Clouddriver calls {{ with $labels.instance }}bridge {{ . }}{{ else }}any bridge{{ end }}."
        description: "The plugin is not loaded, cannot reach the bridge, or Clouddriver is down."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadPluginNotCalling.md
    - alert: FairleadAccountsWithoutAgent
      # Every bridge sees all accounts.
      expr: max(fairlead_bridge_accounts_unwell{why="agent_away"}) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} accounts have no agent."
        description: "Deploys to them fail. fairlead_bridge_account_unwell_seconds and \"fairlead account list\" name them."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAccountsWithoutAgent.md
    - alert: FairleadAccountsUnwell
      expr: max(fairlead_bridge_accounts_unwell{why="problem"}) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} accounts have problems although their agents are connected."
        description: "\"fairlead account show\" says of each why, since when, and what to do."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAccountsUnwell.md
    - alert: FairleadAccountsRefused
      # Every bridge tells of all. Sessions are renewed, which takes moments.
      expr: max(max_over_time(fairlead_bridge_accounts_unwell{why="refused"}[2m])) > 0
      for: 3m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} accounts are not given to agents that declare them."
        description: "fairlead_bridge_account_unwell_seconds and \"fairlead account list\" name them, \"fairlead account show\" says why."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAccountsRefused.md
    - alert: FairleadAgentsRefused
      # Agents that are turned away come again and again. Single accounts that are refused have an alert of their own.
      expr: sum by (instance, what) (increase(fairlead_bridge_agents_refused_total{what=~"session|enrolment|protocol|revoked"}[10m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "Bridge {{ $labels.instance }} refuses agents ({{ $labels.what }})."
        description: "Its log says who, what and why (\"agent refused\")."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentsRefused.md
    - alert: FairleadAgentsTooOld
      expr: max(fairlead_bridge_agents_outdated{served="no"}) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} agents are too old and are not served."
        description: "\"fairlead agent list --outdated\" names them."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentsTooOld.md
    - alert: FairleadAgentsFlapping
      expr: sum by (instance) (increase(fairlead_bridge_sessions_ended_total{code!~"drained|replaced"}[10m])) > 10
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} sessions of bridge {{ $labels.instance }} broke within ten minutes."
        description: "A network or load balancer that ends connections, or agents that restart."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentsFlapping.md
    - alert: FairleadCacheBehind
      expr: fairlead_bridge_cache_queue_oldest_seconds > 30
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Inventory waits for the database of bridge {{ $labels.instance }} for {{ $value | humanizeDuration }}."
        description: "What Spinnaker shows is as old as that."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadCacheBehind.md
    - alert: FairleadCacheDiffers
      # The agent remembers over its sessions. Bridges show its metrics again within a minute of a new one.
      expr: sum by (instance, agent) (max_over_time(fairlead_agent_kinds_differing[2m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} kinds of agent {{ $labels.agent }}{{ $labels.instance }} still differ from their cluster after comparing them twice."
        description: "\"fairlead account list -o wide\" has them as pending; the logs name account and kind (\"stays different\", \"stay different\")."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadCacheDiffers.md
    - alert: FairleadItemsRejected
      expr: sum by (instance, agent) (max_over_time(fairlead_agent_rows_missing[2m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} objects or links of agent {{ $labels.agent }}{{ $labels.instance }} cannot be stored."
        description: "They are missing in Spinnaker's views. The logs name them (\"cannot be stored\")."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadItemsRejected.md
    - alert: FairleadOperationsFailing
      # Failures that are the API server's answer (failed) are the user's business; these are not.
      expr: >-
        sum by (instance) (rate(fairlead_bridge_operations_ended_total{outcome=~"absent|unknown|result_lost|not_started"}[10m]))
        / sum by (instance) (rate(fairlead_bridge_operations_ended_total[10m])) > 0.05
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanizePercentage }} of the operations of bridge {{ $labels.instance }} got no result from an agent."
        description: "\"fairlead operations --outcome absent\" names accounts; outcome unknown means that somebody has to look."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadOperationsFailing.md
    - alert: FairleadGroupIncomplete
      expr: sum by (instance) (increase(fairlead_bridge_group_changes_total{outcome="partial"}[15m])) > 0
      labels: {severity: warning}
      annotations:
        summary: "Clusters of a group lack a change that the others have."
        description: "The group allows that (skipAbsent, maximumFailures). The log of bridge {{ $labels.instance }} names group and clusters (\"a change has reached a group\")."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadGroupIncomplete.md
    - alert: FairleadGroupsBraked
      expr: max(fairlead_bridge_groups_braked) > 0
      labels: {severity: critical}
      annotations:
        summary: "Changes fail in too many accounts, and no group changes anything."
        description: "\"fairlead group list\" says how many; \"fairlead operations --outcome failed\" says why."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadGroupsBraked.md
    - alert: FairleadHistoryDropped
      expr: increase(fairlead_bridge_history_dropped_total[15m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "Bridge {{ $labels.instance }} could not keep all operations in the history."
        description: "The database was away or too slow for longer than 4,096 operations."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadHistoryDropped.md
    - alert: FairleadCertificateExpires
      expr: |
        (fairlead_bridge_certificate_expiry_timestamp_seconds > 0) - time() < 3 * 86400
          or (fairlead_bridge_plugin_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
      for: 10m
      labels: {severity: critical}
      annotations:
        summary: "The certificate of bridge {{ $labels.instance }}, or of a Clouddriver that calls it, expires in {{ $value | humanizeDuration }}."
        description: "No agent connects afterwards, or Clouddriver has no bridge. `fairlead status` says which one it is."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadCertificateExpires.md
    - alert: FairleadAgentDisconnected
      # Of agents that Prometheus scrapes itself.
      expr: fairlead_agent_connected == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "Agent {{ $labels.instance }} has no session with a bridge."
        description: "Its /readyz says why."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentDisconnected.md
    - alert: FairleadAgentCredentials
      expr: sum by (instance, agent) (increase(fairlead_agent_credentials_reads_total{result="failed"}[10m])) > 3
      labels: {severity: warning}
      annotations:
        summary: "Agent {{ $labels.agent }}{{ $labels.instance }} cannot read credentials of accounts."
        description: "It goes on with the last good ones. Its /accounts and log say which and why."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentCredentials.md
    - alert: FairleadAgentWatchesDown
      expr: sum by (instance, agent) (fairlead_agent_watches{state=~"waiting|forbidden"}) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value }} kinds of agent {{ $labels.agent }}{{ $labels.instance }} are not watched."
        description: "Its /watches says which and why; forbidden ones lack a right."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentWatchesDown.md
    - alert: FairleadAgentConfigRefused
      expr: fairlead_agent_config_valid == 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: "Agent {{ $labels.agent }}{{ $labels.instance }} goes on with an earlier configuration: its present file is wrong."
        description: "Its log and /config say what is wrong with it."
        runbook_url: https://github.com/fairlead/fairlead/blob/v0.1.0/docs/runbooks/FairleadAgentConfigRefused.md
