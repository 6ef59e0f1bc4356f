// Package registry knows the groups, their members, and who may use them.
//   - A Spinnaker user reads or changes a member only if the member's current permissions allow it. The plugin sends
//     the user's roles with each request, and resumes a rollout if they change. Using Fiat's verdict for each member
//     instead would deny a group to everyone after each join, until Fiat's next sync.
//   - A group's own permissions are the roles that all members share, which Fiat uses for a request without roles.
//   - No member gets a change that its current namespace and kind restrictions do not allow.
package registry
