package legacy

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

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

var listFailurePatterns = []messagePattern{
	{reasoncode.KindForbidden, regexp.MustCompile(`so the resources are not cached`)},
	{reasoncode.NamespaceForbidden, regexp.MustCompile(`RoleBinding may have been deleted`)},
	{reasoncode.Forbidden, regexp.MustCompile(`access is forbidden`)},
	{reasoncode.ServerError, regexp.MustCompile(`the API server responds with an error`)},
	{reasoncode.ConversionWebhookFailed, regexp.MustCompile(`the conversion webhook fails`)},
	{reasoncode.StorageNotReady, regexp.MustCompile(`has not loaded the resources`)},
	{reasoncode.APIUnavailable, regexp.MustCompile(`kubectl get apiservices`)},
	{reasoncode.Throttled, regexp.MustCompile(`the API server has too many requests`)},
	{reasoncode.Timeout, regexp.MustCompile(`the request timed out`)},
	{reasoncode.TooLarge, regexp.MustCompile(`a resource is too large or too deeply nested`)},
}

// resolveCode returns code if it is set, and otherwise the code of the first pattern that matches message.
func resolveCode(code, message string, patterns []messagePattern) reasoncode.Code {
	if code != "" || message == "" {
		return reasoncode.Parse(code)
	}
	for _, p := range patterns {
		if p.pattern.MatchString(message) {
			return p.code
		}
	}
	return reasoncode.Unknown
}

// ProblemCode returns the code of a problem with an account or its assignment. It reads message only if code is empty.
func ProblemCode[C ~string](code C, message string) reasoncode.Code {
	return resolveCode(string(code), message, problemPatterns)
}

// CompleteFacts sets the fields of f that older agents do not send, and that older bridges do not store.
func CompleteFacts(f *linkv1.Facts) {
	f.ProblemCode = string(ProblemCode(f.GetProblemCode(), f.GetProblem()))
	for _, failure := range f.GetListFailures() {
		reason := failure.GetReason()
		if failure.GetReasonCode() == "" {
			failure.Summarized = isSummarized(failure, f.GetProblem())
			if i := strings.LastIndex(reason, "; "); i >= 0 {
				failure.Fix = reason[i+len("; "):]
			}
		}
		failure.ReasonCode = string(resolveCode(failure.GetReasonCode(), reason, listFailurePatterns))
	}
}

func isSummarized(f *linkv1.ListFailure, problem string) bool {
	subject := cmp.Or(f.GetType(), "namespace "+f.GetNamespace())
	switch {
	case f.GetType() == "" && f.GetNamespace() == "":
		return strings.Contains(problem, strings.TrimSuffix(f.GetReason(), "…"))
	case f.GetType() != "" && f.GetNamespace() != "":
		subject += " in namespace " + f.GetNamespace()
	}
	return strings.Contains(problem, "cannot cache "+subject+": ")
}

// IsUnsupportedOperation reports whether an operation failed because the agent is too old for it.
func IsUnsupportedOperation(f *linkv1.Failure) bool {
	return f.GetReasonCode() == string(reasoncode.UnsupportedOperation) ||
		f.GetReasonCode() == "" && strings.Contains(f.GetMessage(), "this agent does not support the operation")
}
