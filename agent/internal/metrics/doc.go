// Package metrics derives other views from the agent's metrics: the subset that is forwarded to the bridge, and the
// metrics of the Armory Scale Agent for existing dashboards.
//
// The package keeps no state and registers no collectors. Each view is computed from a Gatherer when it is requested.
package metrics
