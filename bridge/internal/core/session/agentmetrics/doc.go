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
package agentmetrics
