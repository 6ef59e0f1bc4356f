// Package install generates the files that add the plugin and the bridge to an existing Spinnaker.
//
// The "base" is the user's existing Spinnaker configuration (--base). The "output" is the generated directory
// (--output-dir).
//
// Run works in three steps. Package detect builds a plan from the options, the base and the cluster. Package render
// generates the files for that plan in memory. Finally, Run writes the files to a staging directory, verifies them with
// kustomize, and moves them to the output directory.
//
// Invariants:
//   - Run never modifies the cluster or the base. Apply and RemoveFromHalyard back up the files that they replace.
//   - Every edit of Fairlead's installed containers is kept (package extras), or named in a warning.
//   - A new output directory is either complete or untouched. A run that updates an earlier output checks everything
//     before it moves the first file, and never replaces the key or an edited manifest.
//   - With the same base, an offline run on an earlier output writes the same files. Everything else that affects them
//     must therefore be in detect.Record.
//   - Passwords and keys never appear in errors or in the report. Files that contain them have mode 0600 and are listed
//     in .gitignore.
//   - Applying the output cannot replace an existing encryption key. See keySecretTypePrefix in package detect.
//
// Without --apply, the command only writes files, so that users can review and commit the result.
package install
