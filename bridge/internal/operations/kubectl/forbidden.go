package kubectl

import (
	"regexp"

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
			return "grant that user the permission; for an agent's service account, set rbac.extraRules, " +
				`rbac.namespaces or rbac.level with "fairlead agent join --values" or Helm`
		}
	}
	return ""
}
