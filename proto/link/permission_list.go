package link

import (
	"strings"
	"unique"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxPermissionListBytes limits what a bridge keeps for a session. A longer list is sent in full each time. Both
	// sides apply the limit, so it cannot change without a new capability.
	maxPermissionListBytes = 16 << 10
	permissionSeparator    = "\n"
)

// permissionList is the last AccessReport.permissions of a session. The list is most of a Facts frame, and is usually
// the same for all accounts, so the agent sends it only when it differs. Sessions with equal lists share one copy.
type permissionList struct {
	names unique.Handle[string]
}

// remember keeps the permissions of a report, and reports whether they equal the previous ones.
func (l *permissionList) remember(report *linkv1.AccessReport) (isRepeated bool) {
	joined := strings.Join(report.GetPermissions(), permissionSeparator)
	if joined == "" || len(joined) > maxPermissionListBytes {
		return false
	}
	previous := l.names
	l.names = unique.Make(joined)
	return l.names == previous
}

// omitFrom returns the facts that the agent sends. It does not modify facts.
func (l *permissionList) omitFrom(facts *linkv1.Facts) *linkv1.Facts {
	if !l.remember(facts.GetAccess()) {
		return facts
	}
	shortened := proto.CloneOf(facts)
	shortened.Access.Permissions = nil
	shortened.Access.SamePermissions = true
	return shortened
}

// restoreIn adds the omitted permissions to a report that the bridge has received. The report can be nil.
func (l *permissionList) restoreIn(report *linkv1.AccessReport) {
	if !report.GetSamePermissions() {
		l.remember(report)
		return
	}
	report.SamePermissions = false
	if *l != (permissionList{}) {
		report.Permissions = strings.Split(l.names.Value(), permissionSeparator)
	}
}
