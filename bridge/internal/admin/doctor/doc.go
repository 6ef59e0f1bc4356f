// Package doctor diagnoses common installation problems. Each finding states what is wrong, why it matters and how to
// fix it. Checks change nothing.
//
// Each check inspects one field of a Target and is skipped if that field is not set. The same checks therefore work
// with and without a running bridge. A running bridge provides a Target that includes its connected agents and plugin.
// If the bridge does not start, the CLI builds a Target from the configuration file.
//
// Problems returns the list behind "fairlead status", the console and the metrics. Extend turns that list into the
// report of "fairlead doctor": it adds entries, and never changes or removes one.
//
// # The report
//
// A problem is an error or a warning of a continuous check, unless it is a note. A new check therefore reaches every
// view.
//
// A running bridge first refreshes the state that the status reads: it pings and inspects the database, and scans the
// stored manifests. It then builds the list of problems with the status's own function, and calls Extend. The CLI adds
// its local checks with Merge. With --config, there is no list of problems, and the CLI runs the same checks on a live
// query.
//
// # Four outcomes
//
// A list of causes is never complete, so bridges check outcomes. Known causes only explain a failed check.
//   - What a bridge writes now, each Clouddriver can read now (database-shared). The plugin reads the changing marker
//     of package cacheprobe through Clouddriver's cache.
//   - Each Clouddriver can accept a deployment (clouddriver-tasks and clouddriver-requests). The plugin tests the task
//     repository and Clouddriver's own port. If the same Clouddriver cannot read its cache either, the status lists
//     only that problem.
//   - Each account's agent stays connected, its namespaces exist, and it has the access that it needs (accounts-work
//     and accounts-writable). The agent runs access reviews, and the bridge counts short sessions.
//   - What the agent sees is in the cache, or is reported as omitted (accounts-cached and cache-audits). Package
//     cachecheck samples real rows, and the agent reports omitted and unacknowledged changes.
package doctor
