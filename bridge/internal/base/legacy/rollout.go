package legacy

import (
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// PausedRolloutSQL and FailedEarlierSQL are conditions that match the plan of a rollout without reason codes.
const (
	PausedRolloutSQL = `plan LIKE '%"reason":"paused%' AND plan NOT LIKE '%"reasonCode":%'`
	FailedEarlierSQL = `plan LIKE '%failed earlier in this pipeline%' AND plan NOT LIKE '%"reasonCode":%'`
)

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

// RolloutCode returns the code of a rollout's reason or stop request. It reads message only if code is empty.
func RolloutCode[C ~string](code C, message string) reasoncode.Code {
	return resolveCode(string(code), message, rolloutPatterns)
}

// MemberCode is like RolloutCode for a member of a rollout.
func MemberCode(code reasoncode.Code, message string) reasoncode.Code {
	return resolveCode(string(code), message, memberPatterns)
}

// RolloutHeadline returns the first line of the error that release 0.2.0 stored instead of a state.
func RolloutHeadline(group, message string) string {
	line, _, _ := strings.Cut(strings.TrimPrefix(message, "group "+group+": "), ":\n")
	return line
}

// IsTargetNotFound reports whether a planning error means that the object to enable or disable does not exist. Plugins
// up to 0.4.0 send only Clouddriver's message.
func IsTargetNotFound(message string) bool {
	return strings.HasPrefix(message, "Could not find kubernetes manifest")
}
