// Package install generates the files that add the plugin and the bridge to an existing Spinnaker.
//
// Run works in three steps. It builds a plan from the options, the user's base and the cluster. It edits the manifests
// that packages operator and halyard embed. Then it writes the result next to the output directory, builds it as
// kubectl would, and renames it.
//
// The package keeps these invariants:
//
//   - It only reads from the cluster and from the base.
//   - A failed request is an error. A default applies only if there is nothing to read, and the result lists it.
//   - The output directory is either complete or untouched.
//   - Passwords and keys appear only in files with mode 0600 that .gitignore lists, never in errors or in the result.
//   - Applying the output cannot replace a key that another run or the user created. See keyTypePrefix.
package install
