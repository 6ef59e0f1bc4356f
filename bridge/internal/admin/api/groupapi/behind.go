package groupapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// behindQueryTimeout limits the delay that a slow database adds to a list of groups.
const behindQueryTimeout = 2 * time.Second

// listBehind returns the members of the visible groups that are behind, and then those that may be.
func listBehind(ctx context.Context, groups *group.Groups) ([]*adminv1.BehindMembers, error) {
	statuses, err := groups.Monitor.Check(ctx, admin.VisibilityFromContext(ctx))
	lists := map[bool][]*adminv1.BehindMembers{}
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		for _, lag := range statuses[name].Lags {
			lists[lag.IsUnknown] = append(lists[lag.IsUnknown], &adminv1.BehindMembers{Group: name,
				Accounts: lag.Accounts, Unknown: lag.IsUnknown, Reason: lag.Reason, ReasonCode: string(lag.Code),
				Fix: lag.Fix})
		}
	}
	return slices.Concat(lists[false], lists[true]), err
}

// addBehind sets Group.behind. If the check fails, every group is unknown.
func (g *GroupsHandler) addBehind(ctx context.Context, groups []*adminv1.Group) {
	ctx, cancel := context.WithTimeout(ctx, behindQueryTimeout)
	defer cancel()
	list, err := listBehind(ctx, g.Groups)
	for _, msg := range groups {
		for _, b := range list {
			if b.GetGroup() == msg.GetName() {
				msg.Behind = append(msg.Behind, b)
			}
		}
		if err != nil {
			msg.Behind = []*adminv1.BehindMembers{{Group: msg.GetName(), Unknown: true,
				Reason: "cannot check which clusters are behind", ReasonCode: string(reasoncode.RequestFailed),
				Fix: `run "fairlead status" to find the cause`}}
		}
	}
}

// BehindWarnings returns the warnings about the members of the visible groups that are or may be behind.
func BehindWarnings(ctx context.Context, groups *group.Groups) (warnings []doctor.Finding, err error) {
	list, err := listBehind(ctx, groups)
	for _, b := range list[:min(len(list), maxWarnings)] {
		warnings = append(warnings, behindWarning(b))
	}
	if len(list) > maxWarnings {
		warnings = append(warnings, doctor.Finding{Code: behindCode(list[maxWarnings]),
			Command: "fairlead group list",
			Text:    fmt.Sprintf("more clusters are or may be behind (%d entries are not listed)", len(list)-maxWarnings)})
	}
	return warnings, err
}

func behindWarning(b *adminv1.BehindMembers) doctor.Finding {
	f := doctor.Finding{Code: behindCode(b), Accounts: problem.NewAccountList(b.GetAccounts()...),
		Text:    fmt.Sprintf("group %q: %s", b.GetGroup(), rolloutview.DescribeBehind(b)),
		Command: "fairlead group sync " + shell.Quote(b.GetGroup())}
	needsOnlySync := b.GetFix() == f.Advice()
	if !needsOnlySync {
		f.Fix = b.GetFix()
		f.Command = "fairlead group status " + shell.Quote(b.GetGroup())
	}
	return f
}

func behindCode(b *adminv1.BehindMembers) reasoncode.Code {
	if b.GetUnknown() {
		return reasoncode.Unverified
	}
	return reasoncode.Behind
}
