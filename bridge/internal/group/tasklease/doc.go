// Package tasklease lets another Clouddriver process continue the task of a rollout.
//
// Only Clouddriver can plan a wave and complete a task. The plugin therefore holds a lease on each task, and stores a
// checkpoint before the bridge acts on new plans. When the lease expires or is released, the next plugin that asks gets
// the checkpoint, and resumes the rollout as it would after a broken connection.
//
// Invariants:
//   - A lease has at most one holder, and only that holder can replace the checkpoint.
//   - A checkpoint is opaque, encrypted and bounded, and is deleted when its task ends.
//   - A lease without a usable checkpoint is acquired too, so that its task fails instead of running forever.
//   - A resumed task of a pipeline changes no member until Orca shows that the stage is still running.
//
// A checkpoint has the operation's input and plans. Orca's own retry cannot replace it: that retry is off by default,
// and would plan again from clusters that are partly changed.
package tasklease
