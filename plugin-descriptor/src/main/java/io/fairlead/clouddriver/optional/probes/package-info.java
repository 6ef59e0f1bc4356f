/**
 * Probes Clouddriver's cache, task repository and web server for the bridge, and reports its request header limit.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The bridge evaluates the results. This package only counts the attempts.
 *   <li>No caller waits for an attempt. An attempt counts as unanswered from its start, so a hang is a failure.
 *   <li>Probes change no data.
 * </ul>
 *
 * <p>Up to three attempts overlap, so one stalled connection is no failure, and a stalled database costs three
 * connections. The bridge's package cacheprobe explains the probe of the cache. A deployment also needs the task
 * repository and the web server:
 * <ul>
 *   <li>The probe of the task repository sends an INSERT of no rows into three tables, or RPUSHX to a missing key. Real
 *       tasks are no substitute, because they would find neither a fault nor its repair until somebody deploys.
 *   <li>The read-only and caching services of a split Clouddriver need no tasks, and are recognized by the profile or
 *       pod name. Any other service with {@code sql.read-only} or without {@code caching.write-enabled} is checked if
 *       it is the {@code rw} service, or from its first operation.
 *   <li>The probe of the web server sends {@code GET /features/stages}, and fails on status 500 or above, a refused
 *       connection or a hang. That route needs no permission, account or database. {@code /health} can be on another
 *       port, and is down if one built-in account's cluster is.
 *   <li>With TLS, the request uses Clouddriver's {@code ok-http-client} settings, as Spinnaker's other services do. If
 *       the server rejects the handshake or the request, a worker thread has responded. The check is then skipped, and
 *       still finds a stuck server.
 * </ul>
 */
package io.fairlead.clouddriver.optional.probes;
