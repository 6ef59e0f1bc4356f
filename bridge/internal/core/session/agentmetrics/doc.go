// Package agentmetrics stores the latest metrics of agents that cannot be scraped, and exposes them to Prometheus:
// either every series with an agent label, or a summary with a few series for each agent and totals for the others.
//
// Agents report nearly the same text apart from the values. That layout is parsed and stored once, and a session holds
// only numbers. A known layout never changes the result: it is always that of the Prometheus parser. A scrape builds
// one metric family at a time.
//
// Agents are not trusted. Only fairlead_agent_* metrics and a few runtime metrics are accepted. The number of series
// and the length of labels are limited, and timestamps are removed. Everything else is dropped and counted. An agent's
// metrics are deleted when its session ends.
//
// One agent cannot suppress another agent's metrics:
//   - If agents disagree about a metric's type, the type that most identities report is used.
//   - A metric counts only toward the limits of the agent that sent it.
//   - If several identities use the same agent name, the identity is appended to the name.
//   - When the store is full, a session is evicted from the identity that has the most sessions.
//   - Any agent can inflate a total, so the provided alerts use no totals.
//
// # Layouts
//
// Every agent sends its metrics as Prometheus text once a minute, and parsing each report would be the largest cost of
// an idle bridge. The bridge therefore only scans a report for its values and a hash of the rest, which needs no change
// in agents. A report with timestamps, fractional bucket counts or an error goes to the parser unchanged. A fuzz test
// compares both paths.
//
// A layout keeps no text, and is deleted with its last session. Agents with different versions, kinds or verbs have
// different layouts. An agent with a unique layout costs one parse for each session and each change of its series.
//
// To measure reports and scrapes:
//
//	go test ./bridge/internal/core/session/agentmetrics -run '^$' -bench .
package agentmetrics
