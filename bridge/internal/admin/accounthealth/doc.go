// Package accounthealth decides the health and the findings of an account.
//
// Evaluate is the only function that does so. The admin API, the status, the doctor, the console and the metrics only
// filter and aggregate its Result, so they agree. An Observer collects its input. The functions that take an
// adminv1.Account read a Result back from the API, for the CLI and the console.
//
// Health reports whether an account works. ConnectionStatus reports only whether an agent serves it: an account whose
// credentials are rejected is connected and degraded. An unknown state is never healthy.
//
// # Waiting and returning
//
// These two states are normal steps of a move. Each has its own Health and one finding of the level "ok", and raises no
// alert.
//
// # Decisions
//
// Evaluate decides three things in order:
//   - The state is the first that applies: returning, waiting, paused, connected, stale, released, the state of a
//     dynamic account, refused.
//   - The main problem follows from the state's order of precedence among the sources, such as the agent's report, a
//     rejection and a revoked token.
//   - The health follows from the state and the source of the main problem. Result.level makes it an error or a
//     warning.
//
// Result.Findings words these decisions, and adds the failed checks of the agent's report. To add a state, give it a
// case in Observation.state and in the rules that follow it, and add it to the manual's diagram of account states.
//
// # Views
//
//   - "fairlead account show" and the console's account pages show all findings.
//   - The doctor lists the findings with a FleetCheck, with one entry for each cause, and at most ten for each reason
//     code.
//   - The status and fairlead_bridge_problems have the same entries, without notes. A fleet of three or more accounts
//     without any agent adds one error.
//   - fairlead_bridge_accounts_unwell counts each reason in Result.Alerts. A scrape has no Details, so an account that
//     only failing polls, a repair or a failed assignment degrades raises no FairleadAccountsUnwell.
//
// A finding has two check names and two texts, because an account's own view names the condition, such as agent-away,
// and a list names the check that covers all accounts, such as accounts-work.
//
// # Syncing
//
// A connected account is healthy only if its cache is known to be complete (sync.go). The agent reports the kinds that
// it should watch but has not listed or compared. The bridge that caches the account adds those whose rows differ, and
// stores the list in the account's facts, where every bridge and view finds it. Until the list is known and empty, the
// account is "syncing", which is no problem and raises no alert.
//
// # Routine reconnects
//
// At agents.maximumAge, an agent closes its session and waits a random time of up to 5 seconds. Another bridge sees the
// next session up to 2 seconds later. At any time, about one account in 600 therefore has no session.
//
// For 10 seconds, such an account has the health "reconnecting", although its state is "stale". It is no problem,
// triggers no alert and gets no notice in Deck. The rule uses only time, so it needs no SQL.
// A degraded account stays degraded for those 10 seconds, so that a removal by pattern skips it too. The
// price is that a lost agent also counts as reconnecting at first, unless a cause such as a revoked token is known. An
// agent that reconnects again and again has its own check.
package accounthealth
