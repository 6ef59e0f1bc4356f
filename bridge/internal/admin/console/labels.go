package console

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file maps the identifiers of the admin API to display text. Unknown values, which a newer bridge may have
// stored, are displayed unchanged.

var stateLabels = map[string]string{
	"absent":        "Agent disconnected",
	"caller gone":   "Caller disconnected",
	"cancelled":     "Canceled",
	"refused":       "Rejected",
	"stale":         "No agent",
	"to_deactivate": "Deactivation pending",
	"to_migrate":    "Waiting for an agent",
	"unknown":       "Outcome unknown",
	"warned":        "Succeeded with warning",

	unhealthyApplicationsState: "With failing apps",
}

// stateLabel returns the display text for the state or outcome of an account, operation or rollout.
func stateLabel(state string) string {
	if state == "" {
		return ""
	}
	state = strings.ToLower(state)
	words := []rune(strings.ReplaceAll(state, "_", " "))
	return cmp.Or(stateLabels[state], strings.ToUpper(string(words[0]))+string(words[1:]))
}

// verbLabel returns the display text for the verb of an operation.
func verbLabel(verb string) string {
	if verb == "rehearsal" {
		return "dry run"
	}
	return verb
}

var auditActionLabels = map[string]string{
	"account.diff":         "Diff manifests with",
	"account.execute":      "Run kubectl on",
	"account.acknowledge":  "Acknowledge account",
	"account.allow-move":   "Allow move to another cluster",
	"account.move":         "Move to another cluster",
	"account.approve":      "Allow move of built-in account",
	"account.expire":       "Remove expired account",
	"account.handover":     "Move built-in account",
	"account.freeze":       "Freeze",
	"account.pause":        "Pause account",
	"account.release":      "Move back account",
	"account.remove":       "Remove account",
	"account.resume":       "Resume account",
	"account.resync":       "Resync account",
	"account.unfreeze":     "Unfreeze",
	"agent.disconnect":     "Disconnect agent",
	"agent.plan":           "Plan agent upgrade",
	"agent.upgrade":        "Upgrade agent",
	"agent.upgrade.start":  "Start agent upgrade",
	"authority.finish":     "Retire previous CA",
	"authority.prepare":    "Generate next CA",
	"authority.replace":    "Activate next CA",
	"authority.rollback":   "Activate previous CA",
	"authority.show":       "Show CAs",
	"database.failover":    "Detect database failover",
	"database.restored":    "Detect database restore",
	"login":                "Log in",
	"dynamic.activate":     "Activate account",
	"dynamic.add":          "Add account",
	"dynamic.call":         "Call dynamic accounts API",
	"dynamic.change":       "Update account",
	"dynamic.chosen":       "Agent assigned to",
	"dynamic.deactivate":   "Deactivate account",
	"dynamic.delete":       "Remove account",
	"dynamic.due":          "Retry or timeout for",
	"dynamic.leave failed": "Cleanup failed for",
	"dynamic.left":         "Cleanup finished for",
	"dynamic.no agent":     "No agent available for",
	"dynamic.put":          "Save account",
	"dynamic.refused":      "Agent rejected",
	"dynamic.replace":      "Update account",
	"dynamic.seal":         "Seal kubeconfig",
	"dynamic.served":       "Agent started serving account",
	"dynamic.unseal":       "Unseal kubeconfig",
	"dynamic.unserved":     "Agent stopped serving account",
	"group.abort":          "Abort rollout",
	"group.delete":         "Delete group",
	"group.drift":          "Check for drift in",
	"group.release":        "Reset circuit breaker",
	"group.rollback":       "Roll back rollout of",
	"group.set":            "Save group",
	"group.sync":           "Sync group",
	"key.rotate":           "Rotate encryption key",
	"log.level":            "Set log level",
	"migration.apply":      "Move or migrate accounts",
	"migration.rollback":   "Move back accounts",
	"operations.mode":      "Set routing",
	"plugin.certificate":   "Issue plugin certificate",
	"support.bundle":       "Create support bundle",
	"token.create":         "Create token",
	"token.revoke":         "Revoke token",
}

// auditActionLabel returns the display text for an action in the audit log. The page prints the target of the action
// after this text.
func auditActionLabel(action string) string { return cmp.Or(auditActionLabels[action], action) }

var sourceLabels = map[string]string{
	"adoption":    "Moved from Clouddriver",
	"api":         "CLI, console or API",
	"armory":      "Armory-compatible API",
	"armory-copy": "Copied from the Armory Scale Agent",
	"credentials": "Clouddriver credentials API",
	"migration":   "Migration",
	"scan":        "Discovered in Clouddriver",
}

// sourceLabel returns the display text for the origin of a dynamic account.
func sourceLabel(source string) string { return cmp.Or(sourceLabels[source], source) }

// adminTokenUser is the name that the API records for callers who use the bridge's own token.
const adminTokenUser = "admin.tokenFile"

// userLabel returns the display text for the user who made a change.
func userLabel(name string) string { return strings.Replace(name, adminTokenUser, "admin token", 1) }

// shortUserName is like userLabel, but returns only NAME for "subject SUBJECT (NAME)". It does not shorten a quoted
// subject, which can contain parentheses.
func shortUserName(user string) string {
	if subject, name, found := strings.Cut(user, " ("); found && strings.HasPrefix(subject, "subject ") &&
		!strings.Contains(subject, `"`) {
		return strings.TrimSuffix(name, ")")
	}
	return userLabel(user)
}

// subjectPattern matches "by subject SUBJECT (NAME)" in the forms that the identity package records, and captures NAME.
var subjectPattern = regexp.MustCompile(`\bby subject [^\s"]+(?: of \S+)? \(([^\s()"]+@[^\s()"]+|unverified "[^"]*")\)`)

// replaceUserLabels shortens the users in phrases such as "frozen by USER", as shortUserName does. It leaves other
// mentions of the admin.tokenFile setting unchanged.
func replaceUserLabels(text string) string {
	text = subjectPattern.ReplaceAllString(text, "by $1")
	return strings.ReplaceAll(text, "by "+adminTokenUser, "by "+userLabel(adminTokenUser))
}

// stripStatusCode removes the API's status code from an error message.
func stripStatusCode(message string) string {
	var code connect.Code
	if prefix, rest, found := strings.Cut(message, ": "); found && code.UnmarshalText([]byte(prefix)) == nil {
		return rest
	}
	return message
}

// healthColor returns the CSS class that colors a health value. An intentional state, such as a freeze, is
// amber.
func healthColor(h accounthealth.Health) string {
	switch {
	case h.NeedsAttention():
		return "bad"
	case h == accounthealth.Healthy:
		return "good"
	case isRoutine(h):
		return "none"
	}
	return "fair"
}

// isRoutine reports whether a health value is a normal step that needs no attention, although it is not Healthy.
func isRoutine(h accounthealth.Health) bool {
	return slices.Contains([]accounthealth.Health{accounthealth.Reconnecting, accounthealth.Syncing,
		accounthealth.Waiting, accounthealth.Returning}, h)
}

// healthChangedAt returns when an account entered its current health state. It returns nil for a freeze or an unhealthy
// application, because Account.Since is not the start of either.
func healthChangedAt(a *adminv1.Account) *timestamppb.Timestamp {
	if accounthealth.ForAccount(a) == accounthealth.Frozen || displayedHealth(a) == unhealthyApplicationsState {
		return nil
	}
	return a.GetSince()
}

// problemSummary returns one line that explains why an account is not healthy.
func problemSummary(a *adminv1.Account) string {
	summary := ownProblemSummary(a)
	if !hasUnhealthyApplications(a) {
		return summary
	}
	return strings.TrimPrefix(summary+"; "+unhealthyApplicationsText, "; ")
}

func ownProblemSummary(a *adminv1.Account) string {
	if accounthealth.ForAccount(a) == accounthealth.Returning {
		return "moving back to the built-in provider"
	}
	if a.GetProblem() != "" || ownHealth(a) == string(accounthealth.Healthy) {
		return a.GetProblem()
	}
	if accounthealth.ForAccount(a) == accounthealth.Frozen {
		return "changes are frozen: " + a.GetFreeze().GetReason()
	}
	findings := ownFindings(a)
	if len(findings) == 0 {
		return ""
	}
	firstError := slices.IndexFunc(findings, func(f *adminv1.Finding) bool { return f.GetLevel() == "fault" })
	return replaceUserLabels(findings[max(firstError, 0)].GetText())
}

// labelPairs returns labels as sorted key=value pairs.
func labelPairs(labels map[string]string) []string {
	pairs := make([]string, 0, len(labels))
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, key+"="+labels[key])
	}
	return pairs
}
