/**
 * Adds the bridge's accounts to Clouddriver, and reports Clouddriver's own accounts to the bridge.
 * {@code AccountHooks} is the entry point.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Only a complete list from the bridge removes an account. A lost connection never does.
 *   <li>Loads are serialized, and each uses one snapshot, so an account that changes its owner is never missing.
 *   <li>Clouddriver loads a built-in Kubernetes account only if that account is known not to have moved to an agent.
 *   <li>A tentative account of the bridge never replaces a built-in account.
 *   <li>Agent accounts and groups have credentials that reach no cluster.
 *   <li>The reports of built-in accounts contain no credentials.
 * </ul>
 *
 * <h2>Startup</h2>
 *
 * <p>The plugin wraps the JobExecutor before any bean is created, and adds an account source. Each agent account has
 * {@code kubectlExecutable: agent://NAME} and {@code cacheThreads: 0}, so its commands go to the wrapped executor, and
 * it is not polled except in polling mode. If a test command does not reach that executor, the plugin withholds all
 * agent accounts. That test cannot find a release that bypasses the executor only for writes, which is the reason for
 * {@code UnusableKubeconfig}. The plugin applies that kubeconfig itself, so it covers every bridge version and saved
 * lists.
 *
 * <p>Clouddriver waits for the bridge once, regardless of the number of accounts: for {@code startTimeoutSeconds}, or
 * at most 15 seconds with a list that was saved to disk. It then lists the namespaces of each account in turn, so no
 * later call may wait for a timeout. Package {@code client} ensures that.
 *
 * <h2>Moved accounts</h2>
 *
 * <p>The old definition of a moved account has outdated permissions and namespaces, ignores freezes, and would poll
 * over the agent's rows. Without a bridge, such an account is therefore unavailable, and all other built-in accounts
 * work. The first of these sources that exists decides which accounts have moved:
 * <ul>
 *   <li>The bridge's complete account list.
 *   <li>The record, one row of the type {@code fairleadmarkermoved} in Clouddriver's own cache. Each Clouddriver that
 *       has a complete list and built-in accounts writes it after each reload. A Clouddriver without a bridge rereads
 *       it every 30 seconds, so it also drops an account that moves in the meantime.
 *   <li>The table {@code fairlead_claim}, joined with {@code fairlead_account}, as in the first start after an upgrade
 *       from 0.6.0. If these tables do not exist yet, no account has moved.
 * </ul>
 *
 * <p>The saved list in {@code stateDir} can only add to the moved accounts, because a new pod has no such list, and a
 * restarted container can have an old one.
 *
 * <p>If Clouddriver cannot read its own cache at startup, or if there is no record and one of those tables is locked,
 * all built-in Kubernetes accounts are unavailable until a retry succeeds, every 30 seconds.
 *
 * <p>Without a record, a Clouddriver whose cache is in Redis, or whose database user may not read those tables, knows
 * the moved accounts only from a saved list. That state cannot be distinguished from a first installation. It ends when
 * any Clouddriver has received one complete list, and returns only if the cache is deleted.
 *
 * <p>The cache may not exist until Clouddriver has created all beans. Without a complete list, the first load therefore
 * omits all built-in Kubernetes accounts, and a second load adds those that have not moved, before Clouddriver opens
 * its port. The rule covers configured and stored accounts. It does not cover the accounts of another plugin's source,
 * or an inactive plugin.
 */
package io.fairlead.clouddriver.core.accounts;
