# This file groups the alerts, checks, reason codes and messages into problems, and has the fix of each problem.
# Their meanings come from the alert rules, the list of checks and the comments in internal/reasoncode. "note" adds what
# those sources lack. An empty line in a text starts a new line in the table. Links start at the repository's root.
#
# To generate docs/reference/problems.md, run: go test ./bridge/internal/admin/doctor -run ProblemsPage -update
intro: |
  Search this page for the name of an alert, a check or a reason code, or for the text of an error. The names in one row share a fix.
  If several problems appear together, start with the one that is listed first, because its cause often triggers the others.
  [Troubleshoot](docs/guides/troubleshoot.md) shows how to run `fairlead status`, which prints the exact cause and fix.

  * **Alerts** come from the [Prometheus rules](operator/monitoring/README.md).
  * **Checks** run all the time, and `fairlead status` lists their errors and warnings. A *doctor check* runs only in `fairlead doctor`.
  * **Reason codes** appear in `-o json`, `-o yaml` and the admin API, in fields whose names end in `Code` or `Codes`, and in the `ErrorDetail` of an API error.
    Use them in scripts, because messages can change. With several problems, the code is that of the first.
    A code can also appear outside its section, and later releases can add codes. A member of a group can have the API server's own reason, such as `Invalid`.
    `Unknown` means that the cause could not be determined.
sections:
- title: Bridges and the database
  problems:
  - alerts: [FairleadNoBridge]
    note: If no bridge is running, all deploys through agents fail. No other alert about bridges or accounts can fire.
    fix: >-
      Check the `fairlead-bridge` containers, which run in the Clouddriver pods or in the `fairlead-bridge` Deployment.
      If they are running, correct the [scrape configuration](operator/monitoring/README.md) for port 9094.

      Otherwise, the last line of `kubectl -n spinnaker logs POD -c fairlead-bridge --previous` shows why a standalone
      bridge exited. Correct the [setting](docs/reference/installation.md#the-configuration-file) or the [key](#key-file),
      restart the pods, and rerun the failed stages.
  - alerts: [FairleadBridgeDatabaseDown]
    checks: [database-reachable]
    codes: [DatabaseUnavailable]
    note: See [what works until the database returns](docs/guides/troubleshoot.md#what-works-during-an-outage).
    fix: >-
      **Do not restart bridges, or Clouddriver pods with a sidecar**, unless you changed a setting. A restarted bridge
      serves no accounts until the database returns.

      Restore the database, or correct `database.dsn` and the password. Queued cache updates are then written within
      about two minutes. Rerun the failed stages.
  - alerts: [FairleadBridgeNotReady]
    checks: [bridge-started]
    note: >-
      Deploys through this bridge fail. With a sidecar, a new Clouddriver pod **becomes ready without agent accounts**.
    fix: >-
      Run `kubectl -n spinnaker rollout pause deployment/NAME` before Clouddriver's working pods are replaced.

      `fairlead status --bridge-pod POD` shows what the bridge waits for. Correct the setting or the [key](#key-file),
      or let the backup or transaction that blocks a migration end. A [sidecar](docs/reference/recovery.md#failed-sidecars)
      retries, and Clouddriver loads the accounts without a restart. Then run `rollout resume`.
  - checks: [key-file]
    fix: >-
      Give all bridges of one Spinnaker the same key file, and give each Spinnaker a separate database. If the file is
      lost, [recover from a lost key](docs/reference/recovery.md#lost-encryption-key).
  - checks: [configuration-file, configuration]
    fix: Correct the file before the bridge restarts, and validate it with `fairlead config check --bridge-config FILE`.
  - checks: [database-dsn, database-password, database-ca]
    fix: Correct the setting, or mount the file at that path and make it readable by the bridge's user.
  - checks: [database-writable]
    codes: [ReadOnly]
    note: A bridge reports a full disk when one of its writes fails.
    fix: Set `database.dsn` to the writer endpoint instead of a read replica, or free disk space on the database server.
  - checks: [database-rights]
    note: A bridge reports a missing privilege when one of its writes fails. `doctor` also tests a scratch table.
    fix: As a database administrator, grant the privileges that the finding names.
  - alerts: [FairleadCacheBehind]
    checks: [database-keeps-up, database-latency]
    codes: [CacheLagging]
    note: Spinnaker shows outdated resources. The alert's threshold is 30 seconds.
    fix: >-
      [Check the database](docs/reference/caching.md#slow-or-unavailable-database) for locks, long transactions and high
      load. The *bridge* dashboard shows commit latency, busy workers and retries.

      If the database is overloaded, scale it up. Otherwise, raise `cache.workers`. If one account causes most writes,
      run `fairlead account pause NAME`.
  - alerts: [FairleadHistoryDropped]
    note: >-
      The queue of 4,096 records (`fairlead_bridge_history_waiting`) overflowed. The operations ran normally, and
      records of reads are dropped first.
    fix: >-
      Repair the [unavailable](#database-reachable) or [slow](#database-latency) database. Dropped records cannot be
      restored, but the agents' logs still have the operations.
  - checks: [database-newer]
    fix: Upgrade this bridge to match the others.
  - checks: [database-packet]
    fix: Raise `max_allowed_packet` on the server, or lower `cache.maximumBodyBytes`.
  - alerts: [FairleadCertificateExpires]
    checks: [certificate]
    note: >-
      The alert fires 3 days before a server certificate expires, and 14 days before the plugin's client certificate
      for standalone bridges does. Agents or Clouddriver cannot connect afterward.
    fix: >-
      For the [plugin's certificate](docs/reference/access.md#plugin-authentication), run
      `fairlead plugin certificate --secret fairlead-plugin-certificate | kubectl -n spinnaker apply -f -`, and check
      its `LAST USED` in `fairlead token list`. No restart is needed. The old certificate is reported for ten minutes
      after its last use.

      For `agents.tls.certFile` or `plugin.tls.certFile`, replace the certificate and key files, which the bridge
      reloads within a minute. With cert-manager, check the Certificate's events.

      For a generated certificate, automatic renewal has failed. Restart the bridge, and report the error.
  - checks: [peers]
    note: A bridge must reach every other bridge to use its agents. The finding names both bridges and the address.
    fix: >-
      For `Unreachable`, allow port 9093 in your [NetworkPolicies](docs/guides/security.md#1-restrict-network-access),
      exclude it from your service mesh, or correct `peers.advertise`. The last two also fix `TLSFailed`.

      If a bridge "has stopped responding" or "is not running", check its previous log and memory limit, and restart
      its pod.

      For `Mismatch`, a different bridge responds. Remove `peers.advertise`, or set it to the pod's own address instead
      of a loopback or Service address.

      For `Missing`, set `peers.address`.
  - checks: [bridges-capacity]
    codes: [CapacityExceeded]
    fix: Raise the memory limit or add bridges, as the finding says. See [capacity](docs/reference/recovery.md#bridge-capacity).
  - checks: [clock]
    fix: Run NTP or chrony on both hosts.
  - checks: [metrics]
    codes: [MetricsUnavailable]
    fix: Free the port, or change `metrics.address` and restart the bridge.
  - checks: [single-sign-on]
    fix: Check `admin.sso`, the issuer and `caFile` in `admin.oidc`, and the bridge's network access to the provider.
  - alerts: [FairleadProblem]
    note: >-
      No other alert covers this problem. With the level `fault`, deploys fail or Spinnaker shows outdated resources.
      With `warning`, deploys may fail later, or already fail for some users or accounts.
    fix: Follow the `fix` and `run` lines of `fairlead status`, or look up the labels `check` and `reason` on this page.

- title: Clouddriver and the plugin
  intro: >-
    Read the plugin's messages with `kubectl -n spinnaker logs POD -c clouddriver | grep Fairlead`. The entry `fairlead`
    in Clouddriver's `/health` also shows the cause and the fix, and is never `DOWN`. A restarted bridge needs up to a
    minute to find a failure of `clouddriver-requests`, `clouddriver-tasks` or `database-shared` again.
  problems:
  - alerts: [FairleadPluginNotCalling]
    checks: [plugin-loaded, clouddriver-plugin]
    note: >-
      This Clouddriver is stopped, is hung or cannot deploy through agents, even if it reports healthy and lists their
      accounts. `fairlead kubectl` still works. The alert is expected during Clouddriver upgrades. A standalone bridge
      cannot distinguish one stopped Clouddriver of several from a scale-down.
    fix: >-
      Check that Clouddriver is running, and look up its message in the next rows.

      If its log has no `Start plugin 'Fairlead.Bridge` line, enable the plugin, put its JAR in `plugins-root-path`, and
      restart Clouddriver. `fairlead doctor --profile FILE` checks those settings.
  - messages: [the shared secret is missing or incorrect]
    fix: Set the same `secretFile` for the plugin and the bridge, and restart the pod.
  - messages: [cannot read the certificates, TLS handshake with the bridge]
    fix: "[Issue a new plugin certificate](#certificate), and check that `plugin.tls.names` has the bridge's host name."
  - messages: [is unreachable]
    note: The plugin cannot reach the bridge.
    fix: Check the plugin's `bridge` URL and any network policies.
  - messages: [waiting for the database]
    fix: "[Restore the database](#database-reachable)."
  - anchor: plugin-inactive
    note: >-
      The plugin is inactive. Clouddriver serves its own accounts as it does without the plugin, including any old
      definition of a moved account.
    fix: >-
      Remove the cause that the log names. The Armory Scale Agent plugin must be disabled, and the paths in the plugin's
      settings must be valid. A SQL cache must be in MySQL, MariaDB or PostgreSQL. Clouddriver needs its Kubernetes
      provider, and the classes that the plugin's core requires.
  - checks: [plugin-self-check]
    note: >-
      After an error, the plugin withholds all agent accounts from this Clouddriver. Cached rows are kept, and moved
      accounts do not use their built-in definitions.

      A warning names an [optional part](plugin-descriptor/README.md#optional-parts) that is missing or has failed. The
      rest of the plugin keeps working, and Clouddriver's log says what does not. If a part fails to fit Clouddriver
      during a request, that request fails, and later requests skip the part.
    fix: Upgrade Fairlead, or use a [supported Spinnaker release](docs/reference/support-matrix.md).
  - messages: [fairlead-agent-account, this-account-works-only-through-the-fairlead-plugin]
    note: Clouddriver bypassed the plugin for a command, and used the account's kubeconfig, which reaches no cluster.
    fix: See [`plugin-self-check`](#plugin-self-check).
  - messages: ['group "NAME" cannot be changed']
    note: The plugin's part `rollout` is missing, so the command was not started. Stages on the members' accounts still work.
    fix: See [`plugin-self-check`](#plugin-self-check).
  - anchor: second-account-source
    note: >-
      Clouddriver does not start, because another plugin also provides a `CredentialsDefinitionSource` for Kubernetes
      accounts, and its account loader accepts only one.
    fix: Enable `account.storage.enabled`.
  - checks: [plugin-settings]
    note: >-
      Unknown settings count too. The bridge is unavailable to the plugin if `bridge` is invalid, is a plain HTTP URL
      for another host, or is an HTTPS URL without `certificateFile`, `keyFile` and `caFile`.
    fix: Correct the [setting](plugin-descriptor/README.md) that the finding or Clouddriver's log names.
  - checks: [plugin-version]
    fix: Install the plugin version that matches the bridge, and restart Clouddriver.
  - checks: [clouddriver-accounts]
    note: >-
      Clouddriver rejects an account or a group, has not loaded it after 30 seconds, or cannot load any. Each
      Clouddriver names up to ten.
    fix: Correct the setting that the finding names, such as a `namingStrategy` that Clouddriver lacks.
  - checks: [clouddriver-authorization]
    note: The check fails after 20 seconds. With `services.fiat.legacyFallback`, it only warns.
    fix: Check that Fiat is running, and that Clouddriver can reach it at `services.fiat.baseUrl`.
  - checks: [clouddriver-fiat]
    note: Otherwise, users are denied access to a new account for up to 10 minutes.
    fix: Set the bridge's `fiat.url` to Clouddriver's `services.fiat.baseUrl`, and check that Fiat is running.
  - checks: [clouddriver-requests]
    note: The plugin sends a request every 8 seconds, and the check fails after about 30 seconds without a success.
    fix: Check Clouddriver's log and a dump of its threads, and then restart Clouddriver.
  - checks: [clouddriver-tasks]
    note: >-
      The plugin tests the repository every 8 seconds, and the check fails after about 30 seconds without a success. The
      test stores nothing, so it finds neither a full SQL disk nor a trigger that rejects rows.
    fix: >-
      Check that the repository's database or Redis server is reachable and is not a read-only replica. Check the
      privileges and locks on its tables, and the connection pool `tasks`.
  - checks: [clouddriver-header-size]
    note: Otherwise, Deck and pipelines fail with HTTP 400.
    fix: Raise the [header limit](docs/guides/production.md#request-header-limit).
  - checks: [clouddriver-retries]
    fix: Remove the entry that the finding names from `kubernetes.jobExecutor.retries.retryableErrorMessages`.
  - checks: [clouddriver-account-storage]
    fix: >-
      Set `account.storage.enabled` and `account.storage.kubernetes.enabled` to `true`, or leave
      `accounts.dynamic.scan.stored` empty.
  - checks: [clouddriver-old-plugin, old-plugin-tables]
    codes: [ServedByArmory]
    fix: >-
      Finish the [migration from Armory](docs/guides/migrate-from-armory.md), which disables its plugin. The finding
      about its tables clears 10 minutes after its last write.

- title: Agents
  problems:
  - alerts: [FairleadAccountsWithoutAgent, FairleadAgentDisconnected]
    codes: [Disconnected]
    note: >-
      Deploys fail without changing anything, and Spinnaker shows the last known state. The second alert applies only
      to agents that Prometheus scrapes directly, and another agent may still serve their accounts.
    fix: >-
      Run `fairlead account list --state disconnected`, and check whether the accounts share a cluster, region or agent.
      Then [reconnect the agent](docs/guides/troubleshoot.md#reconnect-an-agent).

      If the cluster was decommissioned, run `fairlead account remove NAME --yes`.
  - checks: [agents-reach]
    fix: >-
      Check `agents.advertise`, the bridge's Service or load balancer, and any firewall. Use the port of
      `agents.address` (9091), with TLS passthrough.
  - alerts: [FairleadAgentsRefused]
    codes: [Revoked]
    note: The alert fires as long as the agents retry. An unfamiliar address may indicate an unauthorized client.
    fix: >-
      Search the [bridge's log](docs/guides/troubleshoot.md#read-the-logs) for `agent rejected`, which has the
      [category](#rejected-agent-requests) (`what`), the reason, the address and the token ID. `fairlead token list`
      shows the token's accounts.

      If the token was revoked, check `fairlead audit list` for whether that was intended. Then
      [replace the token](docs/guides/security.md#rotate-a-token). After a database restore, complete
      [its steps](docs/reference/recovery.md#restore-a-backup).
  - checks: [agents-tokens]
    codes: [NeverExpires]
    fix: >-
      Run `fairlead agent join` again, and `fairlead token revoke ID` for the old token. For several accounts,
      [rotate the token](docs/guides/security.md#rotate-a-token).
  - checks: [agents-identity]
    fix: >-
      Restore the agent's Secret or file and its permissions before the pod restarts. If the token is lost, run
      `fairlead agent join` again. If another pod has enrolled with the stored key, delete the pod that reports this.
  - checks: [agents-certificate]
    fix: Renew the certificate in `clouddriver.tls.clientCertFile`, or check the agent's token in `fairlead token list`.
  - alerts: [FairleadAgentsTooOld]
    checks: [agents-current]
    codes: [Outdated, Unsupported, MissingFeatures, UnsupportedOperation]
    note: The accounts of rejected agents are disconnected.
    fix: >-
      Upgrade the agents that `fairlead agent list --outdated` shows, with `helm upgrade` or a newer image tag. If many
      are rejected, roll back the bridges so that the agents connect, and run `fairlead agent upgrade`.

      If a sync reports `Outdated`, deploy again.
  - codes: [ManagedExternally, DeploymentNotFound, ImagePinned]
    note: "`fairlead agent upgrade` cannot upgrade this agent."
    fix: Replace the agent's image or binary with the tool that installed it.
  - alerts: [FairleadAgentsFlapping]
    codes: [AgentUnstable]
    note: Deploys and cache updates are delayed. Planned reconnections, such as renewals and rebalancing, do not count.
    fix: >-
      The bridge logs `session ended` with a reason. If `fairlead_bridge_session_age_seconds` shows sessions of equal
      duration, [raise the timeout](docs/guides/production.md#load-balancer) of the proxy or load balancer.

      Otherwise, check the agent's restarts and memory limit, and the network.
  - alerts: [FairleadAgentConfigRefused]
    checks: [agents-configuration]
    note: The agent keeps its previous configuration, but would fail to restart.
    fix: >-
      Correct the file before the agent restarts. Its log, its `/config` endpoint and `fairlead-agent config check` show
      the line. Give all agents of an account the same settings.

- title: Proxies and load balancers
  intro: >-
    An agent reports these messages in its log and at `/readyz`. Those that start with `the proxy` and contain
    `(HTTPS_PROXY)` are about its [outbound proxy](docs/reference/agent-configuration.md#outbound-proxy).
  problems:
  - messages: [invalid proxy URL]
    note: The agent exits.
    fix: Use `SCHEME://USER:PASSWORD@HOST:PORT`, and percent-encode the user name and password.
  - messages: [is unreachable]
    fix: Correct the proxy's host and port, or add the bridge to `NO_PROXY`.
  - messages: [user name and password]
    note: The status is 407.
    fix: Add or correct them in the URL. NTLM and Kerberos are not supported.
  - messages: [denied the connection]
    note: The status is 403.
    fix: Allow CONNECT to the bridge's port. Many proxies allow only 443.
  - messages: [cannot reach]
    note: The status is 502, 503 or 504.
    fix: Check that a bridge is ready, and that the proxy can resolve and reach it.
  - messages: [did not open a tunnel]
    fix: Check that the URL names a forward proxy that supports CONNECT and can reach the bridge.
  - messages: [did not respond with, does not accept TLS]
    fix: Correct the scheme of the proxy URL. If the message names `the server`, enable TLS on the load balancer.
  - messages: [certificate that is not trusted]
    fix: Set `SSL_CERT_FILE` to a file with the proxy's CA.
  - messages: [The certificate was issued by]
    fix: >-
      Exempt the bridge from TLS inspection, or set [`proxied`](docs/reference/access.md#proxies-that-terminate-tls).
      If the issuer is a bridge, correct the pin.
  - messages: [does not support HTTP/2]
    fix: Enable HTTP/2 (ALPN `h2`) on the load balancer, or use TCP passthrough.
  - messages: [closed the connection without a response]
    fix: Check that a bridge is ready. Disable the PROXY protocol on both sides of the load balancer.
  - messages: [instead of gRPC, cannot follow a redirect]
    note: The status is 200, 404 or a redirect.
    fix: Route `/fairlead.agent.v1.AgentService/` to the bridges as gRPC, without a login page.
  - messages: [buffers the stream]
    fix: Forward gRPC without buffering (in nginx, `grpc_pass` instead of `proxy_pass`).
  - messages: [stream was cut after, was lost after, dropped the connection]
    fix: >-
      Raise the [timeouts](docs/guides/production.md#load-balancer). A constant idle time indicates an idle timeout, and a
      constant age indicates a duration limit.

- title: Rejected agent requests
  intro: >-
    These are the values of `what` in the bridge's log and in `fairlead_bridge_agents_refused_total`.
  problems:
  - messages: [handshake]
    note: The TLS handshake failed.
    fix: Look up the agent's own [message](#proxies-and-load-balancers).
  - messages: [session, enrolment, revoked]
    note: The token or certificate was rejected, or was revoked during a session.
    fix: "[Replace the token](#fairleadagentsrefused)."
  - messages: [capacity]
    note: The bridge is full.
    fix: "[Add capacity](#bridges-capacity)."
  - messages: [account, removal]
    note: The agent is not authorized to serve or remove the account.
    fix: See [`DeclarationRejected`](#declarationrejected).
  - messages: [item]
    note: A resource cannot be stored.
    fix: See [`ResourcesOmitted`](#resourcesomitted).
  - messages: [late]
    note: Data arrived after the account or operation had been reassigned.
    fix: This is normal, and needs no action.
  - messages: [stream, facts, inventory, epoch, operation, process, protocol]
    note: The agent violated the protocol, or sent another agent's data.
    fix: If this persists, compare the agent's and the bridge's versions, and verify that the client is a Fairlead agent.

- title: Accounts
  intro: "`fairlead account show NAME` shows an account's agent, its problem and the fix."
  problems:
  - alerts: [FairleadAccountsUnwell]
    checks: [accounts-work]
    note: >-
      Deploys may fail. The agent cannot access the cluster, refresh its credentials or list a kind or namespace, an
      [account check](docs/reference/accounts.md#account-checks) has failed, or the cache lags or keeps differing. Failing polls,
      a cache repair and a failed assignment count for the check, but not for the alert.
    fix: Run `fairlead account show NAME`, and look up its reason code on this page.
  - alerts: [FairleadAccountsRefused]
    codes: [DeclarationRejected]
    note: >-
      The accounts are missing from Spinnaker, unless another agent serves them. An account that its agent cannot load
      also counts, but one that waits to be moved does not.
    fix: >-
      `fairlead account list` shows rejected accounts first. Create a token that covers the account with
      `fairlead token create`, or remove the account from the agent's configuration. If it is `Not loaded`, apply the
      fix from `fairlead account show NAME`. The alert resolves within minutes.
  - checks: [accounts-moved]
    codes: [ClusterMoved, ClusterMismatch]
    fix: >-
      Correct the credentials, rename the account, or
      [allow the other cluster](docs/reference/accounts.md#one-name-one-cluster).
  - alerts: [FairleadAgentCredentials]
    codes: [CredentialsUnavailable, VaultSealed, VaultLoginFailed, SecretStoreUnavailable, SecretUnreadable]
    note: The agent uses the last valid credentials until they expire or it restarts.
    fix: >-
      Restore the agent's access to the source that its log and its `/accounts` endpoint name. The agent reloads
      credentials within seconds.
  - checks: [accounts-certificate]
    codes: [Unauthorized]
    messages: [You must be logged in to the server]
    fix: "[Renew the credentials](docs/reference/credentials.md). The agent reloads them within seconds."
  - codes: [AccessLost]
    fix: Restore the permission. If you removed it on purpose, run `fairlead account acknowledge NAME`.
  - codes: [NamespaceMissing, NamespaceForbidden]
    fix: Restore the namespace and its RoleBinding, or change the account's `namespaces`.
  - checks: [accounts-writable]
    note: The finding remains until a change succeeds, or you acknowledge it.
    fix: >-
      Repair the admission webhook, the quota or etcd. Then deploy again, or run `fairlead account acknowledge NAME`.
  - checks: [accounts-permissions]
    note: The check cannot find a role that has no members.
    fix: >-
      Give a role both `READ` and `WRITE` in the account's [permissions](docs/reference/accounts.md#permissions). Without
      Fiat, remove the permissions.
  - codes: [Frozen]
    fix: >-
      Wait, or check with the user in `fairlead freeze list` and
      [lift the freeze](docs/guides/troubleshoot.md#freeze-accounts).
  - codes: [Paused]
    fix: >-
      Check with the user in `fairlead audit list`, and run `fairlead account resume NAME`. For a rollout, resume its
      pipeline.
  - checks: [accounts-moving]
    codes: [WaitingForHandover, Returning]
    fix: "[Move the account](docs/guides/move-accounts.md), or wait until it has moved back."
  - checks: [accounts-returned]
    fix: >-
      Check the database, and that every Clouddriver is running and can read the cluster. Search their logs for the
      account.
  - codes: [Released]
    fix: To use the agent again, run `fairlead account resume NAME`.
  - checks: [accounts-replaced]
    codes: [NameConflict, NotApproved]
    fix: >-
      Rename one of the two, or delete the built-in account. The finding also has the commands that approve the move or
      move the account back. If a member of a group is `NotApproved`, run `fairlead group sync GROUP`.
  - codes: [NoEligibleAgent, AssignmentRejected, ActivationTimedOut, Deactivated]
    fix: >-
      Connect an agent that is authorized for the [dynamic account](docs/reference/dynamic-accounts.md) and is in its
      zone, or correct the account's kubeconfig. Activate an account that is deactivated.
  - codes: [RemovalFailed]
    fix: Correct the cause in the message. The bridge retries automatically.

- title: The cache
  problems:
  - checks: [cache-mode, clouddriver-cache]
    note: Otherwise, Spinnaker shows the accounts but no resources.
    fix: >-
      If Clouddriver keeps its cache in Redis, use [polling mode](docs/reference/databases.md#cache-modes). Or set `sql.enabled` and
      `sql.cache.enabled` to `true`, and `redis.cache.enabled` to `false`.
  - checks: [database-templates]
    codes: [CacheUnavailable]
    fix: >-
      Start Clouddriver once with its SQL cache and its migration user. `database.dsn` and Clouddriver's `jdbcUrl` must
      name the same database.
  - checks: [database-namespace, clouddriver-table-namespace]
    fix: Set `cache.tableNamespace` to Clouddriver's `sql.table-namespace`, and restart the bridges.
  - checks: [database-shared]
    note: >-
      Each bridge changes a marker row every 10 seconds. The check fails within a minute if Clouddriver's reads of that
      row fail, hang or lag by more than 20 to 30 seconds, and until a read is current.
    fix: >-
      Compare Clouddriver's `jdbcUrl` and `sql.table-namespace` with the bridge's settings. Check any read replica, and
      Clouddriver's database user, connection pool and locks.
  - checks: [database-dialect]
    fix: "Set `dialect: MARIADB` in every pool under `sql.connectionPools`, and restart Clouddriver."
  - checks: [clouddriver-name-lengths]
    fix: Remove the `sql.constraints` setting that the finding names.
  - checks: [fast-reads]
    note: The plugin repeats a failed read every 30 seconds, and reports it if it fails again.
    fix: >-
      Search Clouddriver's log for `fast read failed`, which a damaged row can cause. Clouddriver's user needs `SELECT`
      on `fairlead_cache_revision` and `fairlead_fence`, and neither table may be locked.
  - checks: [cache-audits]
    fix: Check the `cats_v1` tables for locks, changed columns and missing privileges.
  - alerts: [FairleadAgentWatchesDown]
    codes: [ListFailed, KindForbidden]
    note: Spinnaker shows outdated resources of these kinds. The agent's `/watches` endpoint has each state and error.
    fix: >-
      For `forbidden`, [permit the agent](docs/reference/installation.md#rbac) to list and watch the kind, or add the kind to
      `omitKinds`.

      For `waiting`, check the API server, and any conversion webhook or extension API server of the kind.
  - alerts: [FairleadItemsRejected]
    checks: [accounts-cached]
    codes: [ResourcesOmitted]
    note: >-
      [The resources](docs/reference/caching.md#omitted-resources) are missing from Spinnaker. They are too large, are
      unreadable by Clouddriver, exceed an account's limit or, on MySQL, have names that differ only in case.
    fix: >-
      Search the agent's log for `cannot store resource`, and the bridge's log for `cannot be stored`.

      For a large resource, raise `cache.maximumBodyBytes` and `max_allowed_packet`. For a limit, raise
      `cache.maximumApplications` or `cache.maximumLinks`. Otherwise, rename or correct the resource.

      A resource is retried when it changes. To retry all of them, run `fairlead account resync NAME`.
  - alerts: [FairleadCacheDiffers]
    codes: [CacheMismatch]
    note: >-
      Spinnaker may show incorrect resources, and `fairlead account list -o wide` lists their kinds as pending. The
      comparison repeats at least hourly.
    fix: >-
      If the bridge logs `cannot be stored`, see the previous row. Otherwise, stop the other process that writes to the
      cache, such as a Clouddriver that also polls the account, or the Armory Scale Agent plugin.
      `fairlead account resync NAME --kind KIND` compares immediately.
  - codes: [KindsPending, CacheRepairPending]
    fix: >-
      Wait a few minutes; deploys still work. If the state persists, run `fairlead account resync NAME`, and check the
      agent's `/watches` endpoint.
  - alerts: [FairleadPollsFailing]
    note: >-
      In [polling mode](docs/reference/databases.md#cache-modes), views and the stages that read the cache use outdated or incomplete
      data. Disconnected and paused accounts do not count.
    fix: >-
      The next three rows have the fixes for `failed`, `denied` and `missing`. Bridges log an account's first failure as
      `a poll of an account did not succeed`. A failure stays listed for ten minutes after you remove its namespace or
      kind.
  - codes: [PollsFailed]
    fix: >-
      Check the API server and the agent's log. If API discovery failed, repair the APIService that
      `kubectl get apiservices` shows as unavailable. If polls wait too long, add Clouddriver replicas or raise
      `redis.poll.intervalSeconds`.
  - codes: [PollsDenied]
    fix: >-
      Grant the agent the `list` permission, or add the kind to the account's `omitKinds` or the namespace to its
      `omitNamespaces`.
  - codes: [PollsMissing]
    fix: >-
      Check that a Clouddriver with caching enabled (`clouddriver-caching`, with split services) runs the plugin and
      reaches a bridge, and that [the bridges reach each other](#peers).

      If its log says that the namespaces are unknown, check the account's `namespaces` and `omitNamespaces`, and that
      the agent can list namespaces. `kubernetes.cache.cacheKinds` must include one of the account's kinds.

- title: Rejected or failed changes
  intro: Fix the cause, and run the stage again. If the error says `nothing was changed`, no cleanup is needed.
  problems:
  - alerts: [FairleadOperationsFailing]
    note: The threshold is 5%. Stages fail, and some changes may have been applied.
    fix: >-
      For the accounts in `fairlead operations --outcome disconnected`, [reconnect the agent](#disconnected). For
      `--outcome unknown`, and for `result_lost`, see the next row.
  - codes: [OutcomeUnknown]
    messages: [outcome unknown]
    note: An agent or a bridge stopped during a write.
    fix: >-
      Run `fairlead operations show ID`, and **inspect the resource before you retry**. Operations run
      [at most once](docs/reference/operations.md#at-most-once).
  - codes: [Forbidden]
    note: In a cluster, the cause is RBAC, a quota or an admission policy.
    fix: Raise the quota, or extend [the agent's RBAC](docs/reference/accounts.md#deploy-more-kinds).
  - codes: [PermissionDenied]
    fix: Request a role that has `READ` and `WRITE` on the account, or on every member of the group.
  - codes: [ResourceNotFound]
    fix: >-
      Create the resource or its namespace in the clusters that the error names. Or
      [allow the agent to create Namespaces](docs/reference/accounts.md#deploy-more-kinds), and add one as the first
      manifest.
  - codes: [OutOfScope]
    messages: [wrongNamespace]
    fix: Change the manifest, or [the account's namespaces](docs/groups/reference.md#namespace-restrictions).
  - codes: [Unreachable, TLSFailed]
    fix: Check the server's address and certificate, and the network between the two hosts that the message names.
  - codes: [Throttled, Timeout, ServerError, StorageNotReady, RequestFailed]
    fix: Check the load and the log of the server that the message names, and retry.
  - codes: [APIUnavailable, ConversionWebhookFailed]
    fix: Repair the webhook, or the APIService that `kubectl get apiservices` shows as unavailable.
  - codes: [TooLarge]
    fix: Reduce the size of the resource or request, or raise the [limit](docs/reference/limits.md) if it is a setting.

- title: Unhealthy releases
  intro: >-
    The manifests were applied. Deploy a fix, or use an Undo Rollout stage. For a group without `autoRollback`,
    [roll back](docs/groups/rollbacks.md).
  problems:
  - codes: [ImagePullFailed]
    fix: Check the image's tag and the pull Secret.
  - codes: [CrashLoop, ContainerRestarted, ContainerError]
    fix: >-
      Read the container's log in Deck, or run `fairlead kubectl ACCOUNT -- -n NAMESPACE logs POD --previous`. A
      rollback removes the pod.
  - codes: [OutOfMemory, Evicted]
    fix: Raise the limit.
  - codes: [MissingConfig]
    fix: Create it in the clusters that the error names.
  - codes: [Unschedulable, UnboundClaim]
    fix: Check the requests, the node selector and the storage class.
  - codes: [CreationDenied]
    fix: Change the quota, or make the pod template comply with Pod Security.
  - codes: [ProbeFailed, NotReady]
    fix: >-
      Check the probes. For a slow start, raise `progressDeadlineSeconds`, any
      [`fail-after` annotation](docs/guides/deploy.md#fail-early), and a group's `readinessTimeout`.
  - codes: [Unhealthy, PodsReplaced]
    fix: Check the resource's status and events in the cluster.

- title: Groups and rollouts
  intro: >-
    These problems occur only with groups, whose checks only warn. `fairlead group status GROUP` shows each cluster's
    reason. See also [Troubleshoot groups](docs/groups/troubleshoot.md).
  problems:
  - alerts: [FairleadGroupsBraked]
    codes: [CircuitBreakerOpen]
    note: >-
      The [breaker](docs/groups/reference.md#circuit-breaker) opens if the latest write failed in at least five
      accounts, and in more than 20% (`accounts.circuitBreakerPercent`) of those changed in the last ten minutes. Failed
      dry runs and unhealthy pods do not count. Deploys to single accounts and rollbacks continue.
    fix: >-
      `fairlead group list` shows the count. Find the common cause, such as an admission webhook, with
      `fairlead operations --outcome failed -o wide` and `--outcome disconnected`.

      An account stops counting after a successful change or ten minutes, and the breaker closes automatically. Then
      rerun the rejected stages. To deploy a fix immediately, run `fairlead group reset`, which unblocks every group.
  - checks: [groups-rollouts]
    fix: Run `fairlead group status GROUP`, and look up its reason code.
  - checks: [groups-available]
    codes: [NoMembers, NoCommonRole, NoCommonScope]
    fix: Correct the group's selector, or give its members a common role and a common namespace.
  - checks: [groups-owners]
    codes: [UnnamedOwners]
    fix: "[Name the group's owners](docs/groups/reference.md#select-by-label)."
  - checks: [groups-readable]
    note: Bridges scan the stored manifests less often as they grow, and `doctor` scans them immediately.
    fix: >-
      For a definition, upgrade the bridge or run `fairlead group set -f FILE`. For manifests, deploy them again, or
      restore the [key](#key-file).
  - checks: [groups-orca]
    note: Otherwise, a canceled rollout ends only after 15 minutes.
    fix: >-
      Check that Clouddriver reaches `services.orca.baseUrl`, and that the pipeline's user has `READ` on the application.
  - codes: [PreflightFailed, PlanningFailed]
    fix: Correct the manifest, and check it with [`fairlead diff`](docs/groups/syncs.md#preview-a-deploy).
  - codes: [SubstitutionFailed, UnmatchedSelector]
    fix: Correct the group's [values](docs/groups/README.md#per-cluster-values), waves or overrides.
  - codes: [NoMemberAvailable]
    fix: "[Reconnect the agents](#disconnected), or set `skipDisconnected` on the group."
  - codes: [SoakTooLong, StageTimedOut]
    fix: Shorten the soaks, or raise the stage's timeout or `fairlead kubectl --timeout`.
  - codes: [MembersFailed, FailedEarlier, SkippedEarlier, Blocked, NotStarted]
    fix: Look up the code of the member, stage or resource that failed first.
  - codes: [EarlierStageRolledBack]
    fix: Run the whole pipeline again.
  - codes: [VerificationFailed, VerificationTimeout]
    fix: Read the message of the [verification Job](docs/groups/README.md#verify-a-release) in the error.
  - codes: [Aborted, Canceled, PipelineCanceled, StageEnded, NotVerified]
    fix: Run the stage again, or roll back.
  - codes: [Superseded, ConcurrentChange]
    fix: Ask the author of the newer rollout or the manual edit before you retry.
  - codes: [Stalled, Interrupted, StageAbandoned]
    fix: >-
      Restore the [unavailable component](docs/guides/troubleshoot.md#what-works-during-an-outage). If the rollout has
      stopped, run the stage again.
  - alerts: [FairleadGroupIncomplete]
    codes: [PartiallySucceeded]
    note: "`skipDisconnected` or `maxFailures` allowed this."
    fix: >-
      The bridge's log entry `rollout ended` has the ID, and `fairlead group show GROUP ID` lists the clusters.
      Reconnect or repair them, and run [`fairlead group sync GROUP`](docs/groups/syncs.md).
  - alerts: [FairleadClustersBehind]
    codes: [Behind, NotDeleted]
    fix: >-
      Reconnect or repair the cluster, and follow the next step in `fairlead status`, which is usually
      `fairlead group sync GROUP` or another deploy. Repeat a missed Delete stage. Remove a retired cluster from the group.

      To update reconnecting clusters automatically, set [`syncOnConnect`](docs/groups/syncs.md#sync-on-connect).
  - codes: [MembersDisagree, RolledBack, VersionConflict]
    fix: Check `fairlead group drift GROUP`, and deploy the version that you want.
  - codes: [ReleaseFailed, FailedInOtherGroup]
    fix: Roll back, or deploy the version that you want. Or rerun the verification, and sync if it passes.
  - codes: [ValuesNotDeployed]
    fix: To use the current values, run `fairlead group sync GROUP`.
  - codes: [DatabaseRestored]
    fix: Check `fairlead group drift GROUP`, and then deploy again or sync.
  - alerts: [FairleadRollbackIncomplete]
    codes: [RollbackIncomplete]
    note: >-
      Some clusters may still run the release, and sync and drift skip its resources. A `waiting` rollback
      [resumes automatically](docs/groups/rollbacks.md#unavailable-clusters), and a `failed` one does not.
    fix: >-
      If it is waiting, restore the agent or the API server, or lift the freeze. A wait for an unconfirmed write ends
      within ten minutes, and that cluster already has its previous state.

      If a resource was changed after the rollout, deploy the version that you want to the group. `rollout undo` in that
      cluster would bring the bad release back. For other causes, see the next rows.

      To leave the clusters as they are and clear the alert, run `fairlead group abort GROUP ID`.
  - codes: [RollbackStopped, NotRestorable, InUse, Unverified, Terminating]
    fix: >-
      Fix the cause and run `fairlead group rollback GROUP ID --yes`, or deploy the version that you want. If a
      [workload was kept](docs/groups/rollbacks.md#kept-workloads), delete it before the rollback.
  - codes: [PreviousStateMissing, HoldsData]
    fix: Deploy the version that you want. A rollback neither deletes nor restores data.

- title: General codes
  problems:
  - codes: [InvalidConfiguration, InvalidField]
    fix: Correct the setting or field that the message names.
  - codes: [Missing, Mismatch, Degraded, NearLimit, Failed]
    fix: Look up the check that reports the code, or follow the message.
  - codes: [Expiring, Expired, NotYetValid]
    fix: Replace the [certificate](#certificate) or the [token](#agents-tokens), or correct the [clock](#clock).
  - codes: [Skipped, BridgeRequired]
    fix: "`fairlead doctor --all` shows what the check needs."
  - codes: [AccountNotFound, AgentNotFound, FreezeNotFound, GroupNotFound, MemberNotFound, RolloutNotFound, TokenNotFound]
    fix: Correct the name or ID. The `list` commands, such as `fairlead account list`, show the existing ones.
  - codes: [Progressing, WaitingForRollout, StageWaiting, Stopping, Verifying]
    fix: Wait for the rollout to continue.
  - codes: [RunsOnce, Dependent, BlockingPod, NoDryRunResult]
    fix: No action is needed. The code explains how a rollback or a diff handled a resource.
  - codes: [Succeeded, Verified, AccountNotPaused]
    fix: No action is needed.
