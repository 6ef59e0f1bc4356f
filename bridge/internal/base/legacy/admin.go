package legacy

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

var notFoundPatterns = []messagePattern{
	{reasoncode.RolloutNotFound, regexp.MustCompile(`" has no rollout|^no rollout `)},
	{reasoncode.GroupNotFound, regexp.MustCompile(`no such group|^group "[^"]*" not found`)},
}

// NotFoundCode returns the code of a not-found error of the admin API. It reads message only if code is empty.
func NotFoundCode(code, message string) reasoncode.Code {
	return resolveCode(code, message, notFoundPatterns)
}

// CompleteAuditEntry sets the structured fields of an entry that an older bridge recorded.
func CompleteAuditEntry(e *adminv1.AuditEntry) {
	switch {
	case e.GetOutcomeCode() != "":
		return
	case e.GetOutcome() == "ok":
		e.OutcomeCode = string(reasoncode.Succeeded)
	case strings.HasPrefix(e.GetOutcome(), "permission_denied"):
		e.OutcomeCode = string(reasoncode.PermissionDenied)
	default:
		e.OutcomeCode = string(reasoncode.Failed)
	}
	// The detail of other actions can be any text from a user.
	if !slices.Contains([]string{"dynamic.change", "dynamic.put", "group.rollback", "group.sync"}, e.GetAction()) {
		return
	}
	detail, noWait := strings.CutPrefix(e.GetDetail(), "noWait=true ")
	if rest, found := strings.CutPrefix(detail, "rollout="); found {
		e.RolloutId, _, _ = strings.Cut(rest, " ")
	}
	detail, _, _ = strings.Cut(detail, " allowPartial=")
	e.NoWait, e.DryRun = noWait, strings.HasSuffix(detail, "dryRun=true")
}
