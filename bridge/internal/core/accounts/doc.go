// Package accounts is the registry of the accounts that agents serve. It tracks their declarations, their cluster
// information and the sessions that serve them.
//
// Every bridge holds every account. Declarations and cluster information are stored in the database, which each bridge
// polls every few seconds for changes by other bridges. Between polls, and while the database is unavailable, a bridge
// uses its in-memory copy.
//
// Invariants:
//   - An account exists until it is removed. If no agent serves it, it only becomes stale.
//   - Names are case-sensitive, and two names never differ only in case.
//   - The list is complete only after the first successful read from the database.
//   - Changed fires, and the revision changes, exactly when something that is visible to Clouddriver changes.
//
// An account is removed from Clouddriver's list first, and its cached rows are deleted afterward. Its registry row
// remains as a tombstone until every bridge has seen it, so a missing row means that the database was restored.
//
// A return is the only way from an agent back to a built-in account. The agent is fenced, and its rows stay until polls
// have replaced them. It runs operations until Clouddriver has confirmed the switch and earlier tasks have finished.
// Only then does the account leave the registry. The return is complete after Clouddriver's first poll.
// store.ReturnPhase lists the phases.
//
// A declaration has three forms. The agent's config.Account includes credentials. link.v1.Account is what the agent
// sends and the registry stores. plugin.accountDefinition converts that to Clouddriver's ManagedAccount.
//
// While the Armory plugin still serves an account, the account is paused, even before its first attach
// (armory_wait.go).
//
// # Verdicts
//
// Package decision accepts or rejects each declaration. Any change to a name runs the decision again
// (Registry.IsOutdated), and if the result differs, the session declares its accounts again. A verdict other than
// accepted is also checked every 8 seconds, because time can change it, and its queries are repeated every 5 minutes.
// The verdict names the bound cluster, which the agent's transport checks before it sends a request.
//
// Replicas can differ. An accepted agent keeps serving an account that another replica has declared with fewer
// permissions, because the stored declaration applies. Replicas with other settings are reported and not rejected,
// because each change of the configuration makes them differ for a moment. When the agent with the stored declaration
// leaves, the others reconnect and declare again.
//
// A copy of a cluster reports the same identifiers and has the same key, so at first its agent counts as a replica.
// Package session asks the oldest replica to check each later one, and that replica declares the marks of the copies.
// The registry stores them with the declaration. The agent stores them too, so a database restore does not lose them.
// Only such a result rejects an agent: a mark that is unknown or missing never does, because it is also what a
// reinstalled agent declares.
//
// # Rebuilds and expiry
//
// An agent can report any cluster, and the agents of a shared token have one subject. Under replaceAfter, the registry
// therefore also binds the account to the hash of the agent's public key. The binding is stored with the declaration,
// so one transaction decides among agents on different bridges.
//
// A bridge cannot distinguish a deleted cluster from an unreachable one, so time decides, but only while agents can
// reach the bridges. For a rebuild, the evidence is the new agent's own session. For expiry, it is the rest of the
// fleet (isOutage).
//
// # Account checks
//
// An open watch outlives its permissions and its namespace, and stays open while the API server hangs. The agent
// therefore checks both, and sends its Facts when they change. Every bridge reads them from the account's row.
//   - An account needs the permissions that it has had. Nothing else separates narrow RBAC from broken RBAC without a
//     setting for each account. The cost is one command after an intended reduction.
//   - The bridge remembers the permissions, because agents restart. Package accessreport compares each report with the
//     stored one.
//   - All results are in the account's stored facts. Bridges already load that row on change, so they agree without
//     more SQL. A write names the revision that it replaces.
//   - The bridge stores U (unverified) in AccessScope.results for a permission that was once allowed and that the agent
//     cannot review now, so a later denial still counts as lost.
//   - A new denial is reviewed again after 5 seconds, because Helm replaces bindings, and a starting API server denies
//     everything.
//   - The results are not part of Facts.problem. That field also makes views and groups distrust the cache, which lost
//     write access does not affect.
//   - The bridge counts short sessions, because a crashing agent remembers nothing. Drains and rolling updates do not
//     count, and a lasting crash loop causes no more writes.
//   - A blocked change stays until a later change succeeds. Only a write reaches an admission webhook or a quota, and
//     checks never write. A denial by a policy does not count, because it is about the manifest.
//
// Rules reviews come first, because one request covers every permission in a namespace. Single access reviews only
// sample what incomplete rules leave open. Checks use at most a quarter of the rate limit for caching. One check sends
// these requests:
//   - It reads each listed namespace, or sends a single request if the account lists none or more than 10.
//   - It sends one rules review if the account has all permissions cluster-wide, or one namespace.
//   - With other RBAC, it sends another rules review for each of the first 1,000 listed namespaces.
//   - Without listed namespaces or cluster-wide write access, it sends another rules review for each namespace with a
//     RoleBinding, and for five others in turn, among the first 200.
//   - If the rules are incomplete, as with a webhook authorizer, up to 8 access reviews follow a rules review, or 2 for
//     each of several namespaces.
package accounts
