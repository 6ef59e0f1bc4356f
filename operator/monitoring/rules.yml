# Prometheus alert rules for Fairlead bridges and agents. With the Prometheus Operator, use prometheusrule.yml instead.
# Each alert links to its row in docs/reference/problems.md, which is generated from its summary.
groups:
- name: fairlead
  rules:
  - alert: FairleadBridgeDatabaseDown
    expr: fairlead_bridge_database_up == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "Bridge {{ $labels.instance }} cannot reach the database."
      description: "Rollouts to groups wait and then fail, and the cache is not updated. If Clouddriver has lost the same database, all deploys fail."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadbridgedatabasedown
  - alert: FairleadBridgeNotReady
    expr: fairlead_bridge_ready == 0
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "Bridge {{ $labels.instance }} is not ready."
      description: "Its Clouddriver has no agent accounts yet. The bridge's log shows why."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadbridgenotready
  - alert: FairleadNoBridge
    # A stopped bridge exports no series, so only absent() can detect it.
    expr: absent(fairlead_bridge_info)
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "Prometheus is not scraping any bridge."
      description: "Either no bridge is running or scraping is broken. No other bridge or account alert can fire."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadnobridge
  - alert: FairleadPluginNotCalling
    # With standalone bridges, each Clouddriver connects to only one of them.
    expr: >-
      (fairlead_bridge_plugin_calling{from="pod"} == 0 and on (instance) fairlead_bridge_ready == 1)
      or max by (from) (fairlead_bridge_plugin_calling{from="network"}) == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "No Clouddriver is connected to {{ with $labels.instance }}bridge {{ . }}{{ else }}any bridge{{ end }}."
      description: "Clouddriver is down, or the plugin is not loaded or cannot reach the bridge."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadpluginnotcalling
  - alert: FairleadProblem
    # The excluded problems have their own alerts, or fail only the pipeline that causes them.
    expr: >-
      max by (check, level, reason) (
      fairlead_bridge_problems{check!~"accounts-permissions|accounts-work|accounts-writable|agents-configuration|agents-current|bridge-started|database-keeps-up|database-reachable|groups-rollouts"}
      unless fairlead_bridge_problems{check=~"plugin-loaded|certificate",reason=~"Disconnected|Expiring|NotReady"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The check {{ $labels.check }} reports {{ $labels.reason }}."
      description: "Run \"fairlead status\" for the cause and the fix."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadproblem
  - alert: FairleadAccountsWithoutAgent
    # Every bridge reports all accounts, so use max instead of sum.
    expr: max(fairlead_bridge_accounts_unwell{why="agent_away"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} accounts are disconnected."
      description: "Deploys to these accounts fail because no agent is connected. Run \"fairlead account list --state disconnected\" to list them."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadaccountswithoutagent
  - alert: FairleadAccountsUnwell
    expr: max(fairlead_bridge_accounts_unwell{why="problem"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} accounts are degraded."
      description: "Their agents are connected but report problems. Run \"fairlead account show NAME\" for the cause and a suggested fix."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadaccountsunwell
  - alert: FairleadAccountsRefused
    # Every bridge reports all accounts. max_over_time covers the brief gap when a session is renewed.
    expr: max(max_over_time(fairlead_bridge_accounts_unwell{why="refused"}[2m])) > 0
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} accounts declared by agents were rejected."
      description: "Run \"fairlead account list\" to find the accounts and \"fairlead account show NAME\" for the reason."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadaccountsrefused
  - alert: FairleadAgentsRefused
    # Rejected agents keep retrying. FairleadAccountsRefused covers individual rejected accounts.
    expr: sum by (instance, what) (increase(fairlead_bridge_agents_refused_total{what=~"session|enrolment|protocol|revoked"}[10m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "Bridge {{ $labels.instance }} is rejecting agents ({{ $labels.what }})."
      description: "Search the bridge log for \"agent rejected\" to find the agents and the reason."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentsrefused
  - alert: FairleadAgentsTooOld
    expr: max(fairlead_bridge_agents_outdated{served="no"}) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} agents were rejected because their version is no longer supported."
      description: "Run \"fairlead agent list --outdated\" to list the agents, and upgrade them."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentstooold
  - alert: FairleadAgentsFlapping
    expr: sum by (instance) (increase(fairlead_bridge_sessions_ended_total{code!~"drained|replaced"}[10m])) > 10
    labels: {severity: warning}
    annotations:
      summary: "Bridge {{ $labels.instance }} lost {{ $value | humanize }} agent sessions in ten minutes."
      description: "A load balancer or the network is closing connections, or agents are restarting."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentsflapping
  - alert: FairleadPollsFailing
    # Every bridge counts the polls of all bridges. A failure that no poll repeats is counted for ten minutes.
    expr: max by (problem) (fairlead_bridge_poll_problem_accounts) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Clouddriver's polls of {{ $value }} accounts have the problem \"{{ $labels.problem }}\"."
      description: "Spinnaker's views of these accounts are outdated or incomplete. \"fairlead status\" names the accounts."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadpollsfailing
  - alert: FairleadCacheBehind
    expr: fairlead_bridge_cache_queue_oldest_seconds > 30
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "Cache updates on bridge {{ $labels.instance }} have been waiting {{ $value | humanizeDuration }} for the database."
      description: "Spinnaker shows outdated resources until the queued updates are written."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadcachebehind
  - alert: FairleadCacheDiffers
    # max_over_time covers the gap of up to a minute in forwarded metrics after an agent reconnects.
    expr: sum by (instance, agent) (max_over_time(fairlead_agent_kinds_differing[2m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "The cache of {{ $value }} resource kinds of agent {{ $labels.agent }}{{ $labels.instance }} still differs from the cluster after two comparisons."
      description: "Spinnaker may show incorrect resources. \"fairlead account list -o wide\" lists the affected kinds as pending."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadcachediffers
  - alert: FairleadItemsRejected
    expr: sum by (instance, agent) (max_over_time(fairlead_agent_rows_missing[2m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} resources or relationships from agent {{ $labels.agent }}{{ $labels.instance }} cannot be cached."
      description: "They are missing from Spinnaker. Search the agent log for \"cannot store resource\" and the bridge log for \"cannot be stored\"."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleaditemsrejected
  - alert: FairleadOperationsFailing
    # Excludes errors returned by the API server (outcome "failed"), which are usually caused by the request.
    expr: >-
      sum by (instance) (rate(fairlead_bridge_operations_ended_total{outcome=~"absent|unknown|result_lost|not_started"}[10m]))
      / sum by (instance) (rate(fairlead_bridge_operations_ended_total[10m])) > 0.05
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value | humanizePercentage }} of operations on bridge {{ $labels.instance }} ended without a result from an agent."
      description: "Run \"fairlead operations --outcome disconnected\" to find the accounts. If an outcome is unknown, inspect the resource before retrying."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadoperationsfailing
  - alert: FairleadGroupIncomplete
    expr: sum by (instance) (increase(fairlead_bridge_group_changes_total{outcome="partial"}[15m])) > 0
    labels: {severity: warning}
    annotations:
      summary: "A group rollout succeeded without updating all clusters."
      description: "Some clusters were skipped or failed, as skipDisconnected or maxFailures allows. Search the log of bridge {{ $labels.instance }} for \"rollout ended\" to find the group and the rollout ID."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadgroupincomplete
  - alert: FairleadClustersBehind
    expr: max(fairlead_bridge_group_members_behind{state="behind"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Clusters are behind the desired state of their group."
      description: "They missed a rollout or joined after it. Run \"fairlead status\" for the clusters and the next step."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadclustersbehind
  - alert: FairleadRollbackIncomplete
    expr: max by (state) (fairlead_bridge_group_rollbacks_incomplete) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "A rollback is incomplete ({{ $labels.state }})."
      description: "Some clusters may still run a release that was rolled back. Run \"fairlead status\" to find the group and the rollout ID."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadrollbackincomplete
  - alert: FairleadGroupsBraked
    expr: max(fairlead_bridge_groups_braked) > 0
    labels: {severity: critical}
    annotations:
      summary: "The circuit breaker is blocking all group rollouts."
      description: "Changes are failing in too many accounts. Run \"fairlead group list\" for the count and \"fairlead operations --outcome failed -o wide\" for the errors."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadgroupsbraked
  - alert: FairleadHistoryDropped
    expr: increase(fairlead_bridge_history_dropped_total[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "Bridge {{ $labels.instance }} dropped records from the operation history."
      description: "The queue of 4,096 records overflowed because the database was unavailable or too slow."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadhistorydropped
  - alert: FairleadCertificateExpires
    expr: |
      (fairlead_bridge_certificate_expiry_timestamp_seconds > 0) - time() < 3 * 86400
        or (fairlead_bridge_plugin_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: "The server or plugin certificate of bridge {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
      description: "After expiration, agents or Clouddriver cannot connect. Run \"fairlead status\" to see which certificate is expiring."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadcertificateexpires
  - alert: FairleadAgentDisconnected
    # Applies only to agents that Prometheus scrapes directly.
    expr: fairlead_agent_connected == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Agent {{ $labels.instance }} is not connected to any bridge."
      description: "The agent's /readyz endpoint shows the reason."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentdisconnected
  - alert: FairleadAgentCredentials
    expr: sum by (instance, agent) (increase(fairlead_agent_credentials_reads_total{result="failed"}[10m])) > 3
    labels: {severity: warning}
    annotations:
      summary: "Agent {{ $labels.agent }}{{ $labels.instance }} cannot read account credentials."
      description: "The agent is using the last valid credentials. Its log and /accounts endpoint show the affected accounts and the error."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentcredentials
  - alert: FairleadAgentWatchesDown
    expr: sum by (instance, agent) (fairlead_agent_watches{state=~"waiting|forbidden"}) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Agent {{ $labels.agent }}{{ $labels.instance }} cannot watch {{ $value }} resource kinds."
      description: "The agent's /watches endpoint shows the kinds and errors. Kinds in the forbidden state need an RBAC permission."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentwatchesdown
  - alert: FairleadAgentConfigRefused
    expr: fairlead_agent_config_valid == 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "Agent {{ $labels.agent }}{{ $labels.instance }} has an invalid configuration file."
      description: "The agent is still using its previous configuration. Its log and /config endpoint show the error."
      runbook_url: https://github.com/fairlead/fairlead/blob/main/docs/reference/problems.md#fairleadagentconfigrefused
