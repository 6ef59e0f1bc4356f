package console

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/humantime"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// auditPageSize is the number of entries on one page of the audit log.
const auditPageSize = 50

// auditPage is the template data for the audit log.
type auditPage struct {
	table

	Entries []*adminv1.AuditEntry
	// OlderURL is the address of the next page, or "" on the last page.
	OlderURL string
}

// filterOption is an option of a select element.
type filterOption struct{ Value, Label string }

// ActionOptions returns the options of the action filter. Each value is a prefix of actions.
func (auditPage) ActionOptions() []filterOption {
	return []filterOption{{"account.", "Accounts"}, {"account.freeze", "Freezes"}, {"account.unfreeze", "Unfreezes"},
		{"account.execute", "kubectl commands"}, {"dynamic.", "Dynamic accounts"}, {"group.", "Groups and rollouts"},
		{"token.", "Tokens"}, {"agent.", "Agents"}, {"migration.", "Migrations"},
		{"authority.", "Certificate authority"}}
}

// PeriodOptions returns the options of the time filter.
func (auditPage) PeriodOptions() []filterOption {
	return []filterOption{{"1h", "Last hour"}, {"24h", "Last 24 hours"}, {"7d", "Last 7 days"}, {"30d", "Last 30 days"}}
}

// NewestURL returns the address of the first page.
func (p auditPage) NewestURL() string { return p.urlWith("before", "") }

// Action returns the display text for an entry's action. Unlike auditActionLabel, it distinguishes a dry run from a
// change.
func (auditPage) Action(e *adminv1.AuditEntry) string {
	switch action := e.GetAction(); {
	case action == "group.sync" && e.GetDryRun():
		return "Preview sync of"
	case action == "group.sync" && e.GetNoWait():
		return "Start sync of"
	case action == "group.rollback" && e.GetDryRun():
		return "Preview rollback of"
	case action == "group.rollback" && e.GetNoWait():
		return "Start rollback of"
	}
	return auditActionLabel(e.GetAction())
}

// ResultURL returns the page with the result of a sync or rollback that an entry only started. It returns "" for all
// other entries.
func (auditPage) ResultURL(e *adminv1.AuditEntry) string {
	if !e.GetNoWait() || e.GetDryRun() {
		return ""
	}
	if id := e.GetRolloutId(); id != "" {
		return pagePath("rollouts", id)
	}
	return rolloutsURL(e.GetTarget(), "", "")
}

// IsDenied reports whether the user lacked permission for the action.
func (auditPage) IsDenied(e *adminv1.AuditEntry) bool {
	return e.GetOutcomeCode() == string(reasoncode.PermissionDenied)
}

func (c *Console) handleAudit(req *pageRequest) error {
	p := auditPage{table: req.newTable()}
	request, err := p.buildRequest()
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	r, err := c.api.ListAudit(req.Context(), request)
	if err != nil {
		return err
	}
	if p.Entries = r.GetEntries(); len(p.Entries) > auditPageSize {
		p.Entries = p.Entries[:auditPageSize]
		p.OlderURL = p.urlWith("before", strconv.FormatUint(p.Entries[auditPageSize-1].GetId(), 10))
	}
	return c.render(req, http.StatusOK, "audit", page{Title: "Audit log", ActiveTab: "audit", Body: p})
}

// buildRequest returns the request for the filters in the URL. It asks for one more entry than fits, to find out
// whether there is another page.
func (p auditPage) buildRequest() (request *adminv1.ListAuditRequest, err error) {
	text := func(name string) string { return strings.ToValidUTF8(strings.TrimSpace(p.QueryParam(name)), "\uFFFD") }
	request = &adminv1.ListAuditRequest{Limit: auditPageSize + 1, Target: text("target"), Actor: text("user"),
		ActionPrefix: text("type"), Failed: text("failed") != ""}
	if strings.EqualFold(request.GetActor(), userLabel(adminTokenUser)) {
		request.Actor = adminTokenUser
	}
	if before := text("before"); before != "" {
		if request.Before, err = strconv.ParseUint(before, 10, 63); err != nil {
			return nil, fmt.Errorf("before: invalid value %q: must be the ID of an entry", before)
		}
	}
	if since := text("since"); since != "" {
		age, err := humantime.Parse(since)
		if err != nil || age < time.Second {
			return nil, fmt.Errorf("since: invalid value %q: must be a duration such as 1h or 7d", since)
		}
		request.SinceSeconds = uint64(age / time.Second)
	}
	return request, nil
}
