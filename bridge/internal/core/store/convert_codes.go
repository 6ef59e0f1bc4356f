package store

import (
	"context"
	"database/sql"
	"regexp"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file derives reason codes from the messages of 0.3.0 and earlier, which had none. The phrases are copies of
// those messages, so they must not change when a current message is reworded.

// messagePattern recognizes the messages of one code. A message also has addresses and names, so each alternative of
// a pattern contains a space, which those cannot contain.
type messagePattern struct {
	code    reasoncode.Code
	pattern *regexp.Regexp
}

var problemPatterns = []messagePattern{
	{reasoncode.Released, regexp.MustCompile(`^it was released to Clouddriver's own polling`)},
	{reasoncode.ServedByArmory, regexp.MustCompile(`^the Armory Scale Agent `)},
	{reasoncode.RemovalFailed, regexp.MustCompile(`^failed to remove the account `)},
	{reasoncode.NoEligibleAgent, regexp.MustCompile(`^(no agent (is connected($| in zone)|of zone ")|none of the )`)},
	{reasoncode.Disconnected, regexp.MustCompile(`^no agent (is connected for|of) `)},
	{reasoncode.InvalidConfiguration, regexp.MustCompile(`(the new configuration|what is new) cannot be used`)},
	{reasoncode.NamespaceForbidden, regexp.MustCompile(`^cannot cache .*RoleBinding may have been deleted`)},
	{reasoncode.ListFailed, regexp.MustCompile(`^cannot cache `)},
	{reasoncode.Unauthorized, regexp.MustCompile(`(401|:) Unauthorized|must be logged in|to provide credentials`)},
	{reasoncode.CredentialsUnavailable, regexp.MustCompile(`(^| )credentials([:;,]? |$)`)},
	{reasoncode.Forbidden, regexp.MustCompile(`(403|:|is) [Ff]orbidden|cannot (list|watch|be listed)| forbids `)},
	{reasoncode.TLSFailed, regexp.MustCompile(`(^|: )(x509|tls): `)},
	{reasoncode.Unreachable, regexp.MustCompile(`is not responding|does not answer|dial tcp|connection refused|` +
		`no such host|deadline exceeded|(i/o|handshake) timeout| EOF`)},
	{reasoncode.ActivationTimedOut, regexp.MustCompile(`no agent accepted the account `)},
}

var rolloutPatterns = []messagePattern{
	{reasoncode.Paused, regexp.MustCompile(`^paused`)},
	{reasoncode.Stalled, regexp.MustCompile(`^no progress `)},
	{reasoncode.Aborted, regexp.MustCompile(`^aborted by `)},
	{reasoncode.Superseded, regexp.MustCompile(`^superseded by `)},
}

var memberPatterns = []messagePattern{
	{reasoncode.FailedEarlier, regexp.MustCompile(`^failed earlier in this pipeline`)},
	{reasoncode.SkippedEarlier, regexp.MustCompile(`^skipped earlier in this pipeline`)},
	{reasoncode.Disconnected, regexp.MustCompile(`^(agent for account "[^"]*"|the agent) is not connected`)},
}

// codeOfMessage returns the code of the first pattern that matches a message, or "" if the message is empty.
func codeOfMessage(message string, patterns []messagePattern) reasoncode.Code {
	if message == "" {
		return ""
	}
	for _, p := range patterns {
		if p.pattern.MatchString(message) {
			return p.code
		}
	}
	return reasoncode.Unknown
}

// convertDynamicAccounts adds the missing reason codes of dynamic accounts.
func (s *Store) convertDynamicAccounts(ctx context.Context) error {
	type row struct {
		name, reason string
		code         sql.NullString
	}
	rows, err := queryList(ctx, s, `SELECT name, reason, reason_code FROM fairlead_dynamic WHERE reason <> ''`, nil,
		func(r *row) []any { return []any{&r.name, &r.reason, &r.code} })
	if err != nil {
		return err
	}
	for _, r := range rows {
		if decodeReasonCode(r.code, r.reason) != "" {
			continue
		}
		_, err := s.db.ExecContext(ctx, `UPDATE fairlead_dynamic SET reason_code = ? WHERE name = ? AND reason = ?`,
			encodeReasonCode(codeOfMessage(r.reason, problemPatterns), r.reason), r.name, r.reason)
		if err != nil {
			return err
		}
	}
	return nil
}
