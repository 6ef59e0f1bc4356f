// Package builtin records Clouddriver's built-in accounts, and who owns a name that Fairlead also uses. Package
// decision has the rules for such a name.
//
// A name reservation records that a name belongs to an agent account or a group. Without a reservation, an account or
// group is tentative: the plugin loads it only if no built-in account has its name. The plugin therefore protects
// built-in accounts that the bridge does not know yet.
//
// Invariants:
//   - A reservation comes from an operator's approval, an adoption, a migration or an upgrade, or from the plugin's
//     report that Clouddriver loaded the account while the name was free. An agent cannot request one.
//   - The reported accounts stay known while Clouddriver is down.
//   - Only a report that was sent or renewed during a wait confirms an owner.
//   - A stored report has the values of inherited properties only.
//   - The rows that an agent cached are no evidence of a built-in account, even after a database restore.
//
// The plugin's reports are stored in fairlead_builtin, and the reservations in fairlead_claim.
//
// Each Clouddriver replica reports the properties of its Kubernetes accounts, without credentials. properties.go lists
// those that an agent inherits. After each reload, a replica also reports whether an agent or the built-in account
// serves each name, and renews that report every 2 seconds. A move is confirmed when every running replica reports the
// new owner. A replica counts as stopped after 30 seconds without a report.
//
// To move an account and to move it back, the bridge also needs the inspections of package inspect.
package builtin
