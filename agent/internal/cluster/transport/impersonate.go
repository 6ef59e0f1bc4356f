package transport

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	kubetransport "k8s.io/client-go/transport"

	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// executionExtraKey is the key of the impersonated user's extra field that holds Orca's execution ID. The field appears
// in the cluster's audit log.
const executionExtraKey = "fairlead.io/execution"

// IsAuthenticated reports whether the caller names a user that the agent can impersonate.
func IsAuthenticated(caller *linkv1.Caller) bool {
	// Spinnaker has several names for a request without a user. Like Fiat, ignore their case.
	switch strings.ToLower(strings.TrimSpace(caller.GetUser())) {
	case "",
		"anonymous",             // Gate without authentication, and Echo for a trigger without a run-as user
		"[anonymous]",           // Orca's triggers
		"anonymoususer",         // Spring Security's default, which applies to Gate's public endpoints
		"__unrestricted_user__": // Fiat
		return false
	}
	return true
}

// SetCaller attributes all later requests to the Spinnaker user who requested the operation. If impersonation is
// enabled and that user is authenticated, requests impersonate the user, so that the cluster's RBAC rules and audit log
// apply to the user. Otherwise, the user is only named in the User-Agent header.
func (t *Transport) SetCaller(caller *linkv1.Caller, impersonation config.Impersonation) error {
	user, execution := caller.GetUser(), caller.GetExecution()
	if !impersonation.Enabled || !IsAuthenticated(caller) {
		if user+execution != "" {
			t.userAgentSuffix = fmt.Sprintf(" (user %s; execution %s)", sanitizeHeaderComment(user),
				sanitizeHeaderComment(execution))
		}
		return nil
	}
	// Reject the "system:" prefix. Kubernetes reserves it, but a Spinnaker user can have any name. Also reject
	// surrounding spaces, which HTTP would drop from the header.
	if strings.HasPrefix(impersonation.Prefix+user, "system:") || user != strings.TrimSpace(user) ||
		strings.ContainsFunc(user+execution, unicode.IsControl) {
		return fmt.Errorf("kubernetes.impersonate: invalid user name %q", user)
	}
	headers := http.Header{}
	headers.Set(kubetransport.ImpersonateUserHeader, impersonation.Prefix+user)
	for _, group := range impersonation.Groups {
		headers.Add(kubetransport.ImpersonateGroupHeader, group)
	}
	if execution != "" {
		headers.Set(kubetransport.ImpersonateUserExtraHeaderPrefix+url.PathEscape(executionExtraKey), execution)
	}
	t.headers = headers
	return nil
}

// sanitizeHeaderComment makes text safe for a comment in an HTTP header. It returns "-" for empty text.
func sanitizeHeaderComment(text string) string {
	if text == "" {
		return "-"
	}
	return strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' || strings.ContainsRune(`();\`, r) {
			return '_'
		}
		return r
	}, text)
}
