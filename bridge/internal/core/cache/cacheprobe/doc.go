// Package cacheprobe verifies that each Clouddriver can read now what the bridge writes now.
//
// The bridge keeps one row, its marker, in a table of Clouddriver's cache, and increases the marker's sequence number
// periodically. The plugin reads the markers of all bridges through Clouddriver's cache, so any bridge can evaluate
// any report. A failure ends only with a read of a current marker, and no result counts as a success. In polling mode,
// the bridge writes nothing, and Clouddriver's cache only has to respond.
//
// The same reports cover Clouddriver's task repository and web server, which need no marker.
//
// # Reasons
//
// The plugin reads with Clouddriver's own code, so the read uses Clouddriver's pool, user, database and table
// namespace. It first tests the tables of the default kinds with one statement.
//   - The marker changes, because a copy of the database, a stalled replica and the tables of an earlier namespace all
//     have old rows.
//   - The marker has its own table, cats_v1_fairleadmarker, so no view, check or cleanup sees it. A bridge recreates a
//     lost marker without an alarm. The marker survives the loss of any other table, so the cache repair does not
//     depend on it.
//   - A report has all markers, because behind a load balancer, consecutive reports can reach different bridges.
//
// The bridge writes every 10 seconds, and the plugin reads every 8. A bridge thus runs 12 statements a minute, and a
// Clouddriver about 15 queries, regardless of the fleet's size.
//
// # Limits
//
//   - Results are in memory, so a restarted bridge needs up to a minute to find a failure again.
//   - The probe does not use the tables of other kinds.
//   - The probe of the task repository writes no rows, so it finds neither a full SQL disk nor a trigger that rejects
//     rows.
//
// The plugin's package probes describes the attempts, and package plugin describes a Clouddriver that sends no reports.
package cacheprobe
