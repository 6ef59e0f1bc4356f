// Package desired stores the last deployed manifest of each object of a group.
//
// A rollout calls Update.Begin and Update.MarkOutdated before it changes a member, and Update.Commit after it has
// succeeded. Its rollback calls State.Withdraw before it changes a member, and State.Revert after it is complete.
//   - No sync applies an outdated object. An object therefore stays outdated after a failed rollout or an incomplete
//     rollback. A new object is added as outdated, so a drift check reports it as not checked.
//   - A deploy or a patch is stored only if one manifest gives every member the same result. Otherwise, and after an
//     undo, the object stays outdated.
//   - A stored manifest is what an apply leaves: a deploy keeps the fields of earlier patches that the members keep.
//     If those fields cannot be stored, the object stays outdated.
//   - Objects and their deliveries change in one transaction, whose statements each cover many objects.
//   - The desired state has templates, never the values of a member. It keeps the settings that determined the values
//     separately, for automatic syncs.
//
// A deploy merges its manifest into the patched one with kubectl's three-way merge (kept.go). The objects that the
// rollout recorded for its rollback, in up to 20 members, then show which of the remaining fields still exist. An undo,
// an edit or a direct delete therefore needs no rule of its own. The row has the same form as after a patch.
// A sync records the unpatched manifest as last applied, so later deploys
// treat that member like the others.
//
// With server-side apply, a sync would own the patched fields, and the next deploy would remove them only from that
// member. For such a patch, and any other that cannot be stored, the row has only the paths of the fields.
package desired
