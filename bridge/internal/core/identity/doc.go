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
package identity
