// Package identity provides a bridge's certificates and encryption keys, and authenticates its clients.
//
// All bridges of an installation share one certificate authority. The first bridge to start creates it and stores it in
// the database, encrypted with a key file that is kept outside the database. Read access to the database is therefore
// not enough to impersonate a bridge. Each bridge issues its own server certificate in memory. Agents pin the CA's
// public key.
//
// An agent presents an enrollment token, whose patterns select the accounts that it may serve. The database stores only
// token hashes. A plugin that connects over a network presents a certificate. Each plugin certificate has an associated
// token, so that it can be listed and revoked. The secret of that token is never revealed.
//
// Agents report their CA pins in Hello and in heartbeats. A CA rotation treats an agent without a report as unverified.
//
// A user's display name appears in records, but permissions and impersonation use only the subject.
//
// A team role's Visibility is computed for each request. Lists, searches and totals include only:
//   - Applications, resources, operations and receipts in its accounts.
//   - Agents that serve one of its accounts, without their other accounts or the reason for a rejected account.
//   - Groups that its patterns cover, and groups that neither contain nor name a hidden account.
//   - Rollouts of a visible group that included no hidden account. It cannot roll back the others.
//   - Freezes and operation modes that affect its accounts or groups.
//   - Tokens and audit records that concern only its accounts.
//   - The names and versions of bridges, and whether they are degraded.
//
// # Security invariants
//
// The bridge maintains these invariants, partly in other packages:
//   - An agent's permissions come from its verified identity, never from what it reports. An operation belongs to one
//     agent process, whose name is bound to that identity (session.ProcessID).
//   - A join token is a single-use token, which bridges of every release enforce. One transaction binds it to the
//     public key of the first agent, and its TTL limits only that step. The agent stores its key before it enrolls, so
//     replicas share one key.
//   - A certificate proves when its key enrolled, so a database restore cannot give the token to a later key. A
//     detected restore expires pending join tokens, because the database may have lost their enrollments.
//   - Under replaceAfter, an account, its removal and its agent's operations are bound to the agent's key, not to the
//     shared token. The bridge that holds such a session sends it no kubeconfig, whichever bridge chose the placement
//     (Identity.OwnAccountsOnly).
//   - Admin authorization fails closed. Each request has one Visibility, which handlers apply before they paginate or
//     count.
//   - Clouddriver authorizes a read by the application of the returned object. A synthesized object therefore has the
//     real object's application, and only that application's reasons (journal.Record.BelongsTo).
//   - A team's limits follow its tokens and dynamic accounts, which record that a team created them.
//   - Only a role that covers a group can add a cluster or an agent to it. The check runs when an account changes, not
//     when the group deploys, so an upgrade or a new group disconnects nothing. An agent can report any cluster, so an
//     account's owner records whether a manager's agent serves it.
//   - The CLI reads the admin token with exec and uses a port-forward, so Kubernetes RBAC decides who has access.
//     "fairlead console" is a local proxy with a one-time link, so the token never reaches the browser.
//   - A cluster's errors and warnings can quote the request. Code that stores or shows them must use package redact.
package identity
