// Package kubectl translates between the kubectl command lines that Clouddriver runs and typed operations. Parse
// accepts the fixed set of command lines that Clouddriver's KubectlJobExecutor builds (1.28 to 2026.x). Render formats
// an outcome with the messages and exit codes of kubectl 1.38, which Clouddriver's provider matches on.
//
// Invariants:
//   - a command line that is not fully understood is rejected with an error that names the verb, flag or argument;
//     nothing that could affect a cluster is guessed or ignored;
//   - text that Clouddriver matches on is never changed: "(NotFound)", "forbidden", "No resources found", "error: no
//     objects passed to apply", and the quotes around a deleted resource's name;
//   - the fix for a change that RBAC denied is a separate line after kubectl's unchanged message;
//   - Render never returns exit code 0 for a failure.
//
// The package is pure: it has no clock, I/O or state.
//
// # If Clouddriver stops running kubectl
//
// Spinnaker's roadmap replaces kubectl with the Java client, which would remove the JobExecutor that the plugin wraps.
// Everything behind Parse takes typed operations and would not change. The plugin would wrap one of these instead:
//   - The bean that KubernetesCredentials calls, today KubectlJobExecutor. Its methods map directly to
//     link.v1.Operation. This is preferred, because groups still see whole operations to plan and replay.
//   - The client's HTTP transport, if no such bean remains. The bridge would translate API requests into operations.
package kubectl
