package kubectl

import (
	"regexp"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// rbacDenialPattern matches the API server's messages for a missing permission and for a role that would escalate
// privileges. A quota or an admission policy has the same status, but needs another fix.
var rbacDenialPattern = regexp.MustCompile(
	`is forbidden: (User ".*" cannot \w+ resource "|user ".*" .* is attempting to grant RBAC permissions)`)

// RBACFix returns the fix for an operation that RBAC denied, or "" for any other outcome.
func RBACFix(outcome *linkv1.Outcome) string {
	for _, f := range outcome.GetFailures() {
		if f.GetReason() == "Forbidden" && rbacDenialPattern.MatchString(f.GetMessage()) {
			return fixForDenial(f.GetMessage())
		}
	}
	return ""
}

// namespacesPattern finds the namespace of a service account, and the namespace of its request.
var namespacesPattern = regexp.MustCompile(`User "system:serviceaccount:([^:]+):.* in the namespace "([^"]+)"`)

func fixForDenial(message string) string {
	const grant, how = "grant that user the permission; for an agent's service account, set ",
		` with "fairlead agent join --values" or Helm`
	// The API server describes a request for a Namespace as being in that namespace.
	if strings.Contains(message, "at the cluster scope") || strings.Contains(message, `resource "namespaces"`) {
		return grant + "rbac.extraRules or rbac.level, and no rbac.namespaces," + how
	}
	fix := grant + "rbac.extraRules, rbac.namespaces or rbac.level" + how
	// Access to the agent's own namespace would include the keys of every agent there.
	if m := namespacesPattern.FindStringSubmatch(message); m != nil && m[1] == m[2] {
		return "set metadata.namespace or --namespace, because the default is the service account's own namespace; " +
			"only if you meant that namespace, " + fix
	}
	return fix
}
