// Package desired stores the last deployed manifest of each object of a group.
//   - An object is marked as outdated before the first member changes, and it is replaced only after the rollout has
//     succeeded. A new object is added as outdated, so a drift check reports it as not checked.
//   - Objects and their deliveries change in one transaction, whose statements each cover many objects.
//   - The desired state has templates, never the values of a member. It keeps the settings that determined the values
//     separately, for automatic syncs.
package desired
