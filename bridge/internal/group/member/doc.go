// Package member sends the operations of groups to single members.
//
// The router rejects operations beyond its limits, which suits single accounts. A Client instead waits for capacity in
// package admission, where rollouts take turns. The router removes quoted objects and Secret values from its messages.
//
// Changes can use at most three quarters of their limits, so that slow changes do not block the reads of other
// rollouts.
//
// Requests are sent concurrently only with spare capacity (RunTogether, and PlanningPool.java in the plugin). Without
// any, the caller does the work itself, one request at a time. A shared queue would let one unresponsive group block
// the others, and a batch operation would need new agents. All stages in one Clouddriver share 64 planning threads and
// an eighth of the heap, and a stage that gets no share plans one member at a time.
package member
