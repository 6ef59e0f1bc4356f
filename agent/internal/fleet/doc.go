// Package fleet manages the accounts that an agent serves. A Fleet builds a cluster for each configured or dynamic
// account, follows the account's credentials and reports the served accounts to the session. A Reloader applies changes
// of the configuration files to the Fleet.
//
// Invariants:
//   - A change to one account never restarts the watches of another account.
//   - An invalid configuration or unusable credentials leave an account served as before, with its problem reported.
//   - An account is removed from Clouddriver only when a valid configuration no longer contains it.
//   - Dynamic accounts are kept in memory only, and a configured account with the same name takes precedence.
//   - An account runs operations and caches resources only with the inherited settings of the bridge's last verdict.
//   - Every goroutine ends before Run returns.
//
// New credentials for the same API server create a new transport. Requests use it immediately, and watches on the old
// transport are closed.
//
// An agent has a few goroutines for each account, one for each watched kind and namespace, and a few for its session.
// Fleet.mu is acquired before session.Session.mu. The rules for locks in the bridge's package core apply to agents too.
package fleet
