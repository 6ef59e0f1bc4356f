// Package problem defines one entry of the list behind "fairlead status", "fairlead doctor", the console and the
// metrics. It has no dependencies in the bridge, so that any component can report its own problems.
//
// A component reports a problem only while it lasts, and only after the time that an ordinary restart takes. Texts
// never contain secrets.
//
// # When a problem clears
//
// A problem clears when its check succeeds or its subject is removed. A delay may postpone a report, but must not end
// one. For example:
//   - "No room for an agent" ends when its account gets a new session or is removed, or when a bridge has room.
//   - A stopped or stalled rollout ends when a rollback restores a healthy state, a later rollout succeeds, or the
//     journal deletes the record after seven days.
//   - A full disk or a missing privilege ends when neither a real write nor a probe fails. The probes run only while
//     the problem lasts.
//   - An overdue move back to the built-in provider ends when that move advances or is canceled.
//
// Some subjects are known only by their attempts: a rejected enrollment, an unsupported agent, a rejected agent that
// has named no account, a plugin's credentials, and writes that time out. Such a subject counts as removed when it has
// been silent for longer than its retry delay.
//
// # Wording
//
// A finding has a severity, one sentence, a fix and a command. A test rejects semicolons in the files that build
// findings.
//
// # Teams
//
// Accounts, groups and tokens are filtered before the checks run, so their findings cannot name another team's. A
// bridge's own findings also travel between bridges, so ForTeam filters them afterward, by Finding.Accounts:
//   - With only the team's accounts, the team sees the finding, unless it quotes an agent's own problem.
//   - With some of the team's accounts, it sees Finding.Summary and those accounts.
//   - With only other accounts, it sees nothing.
//   - With no account, it sees the check and the severity, unless the check is about accounts or agents.
package problem
