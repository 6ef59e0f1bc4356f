package console

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file builds the "Needs attention" lists. Each count links to a list with exactly that many entries, and a list
// that may be incomplete says so.

// maxVisibleItems is the number of items that a section shows without a click.
const maxVisibleItems = 3

// attentionSection lists the objects of one type that need attention.
type attentionSection struct {
	// ID is the section's anchor. Noun names one object, such as "degraded account".
	ID, Noun string
	// Count is the number of objects. An item can represent several objects.
	Count int
	// ListURL is the page that lists all objects. If it is empty, Items has one item for each object.
	ListURL string
	Items   []attentionItem
	// Warning explains why more objects than Count may need attention.
	Warning string
}

// attentionItem is one object that needs attention, or several objects with the same cause.
type attentionItem struct {
	Key, Title, URL, Subtitle string
	// State is the display text of the state, and CSSClass colors it.
	State, CSSClass string
	Since           *timestamppb.Timestamp
	// Count is the number of objects if the item represents several.
	Count    int
	Findings []*adminv1.Finding
}

// URL returns the address of the list of the section's objects.
func (s attentionSection) URL() string { return cmp.Or(s.ListURL, "#"+s.ID) }

// VisibleItems returns the items that are shown without a click.
func (s attentionSection) VisibleItems() []attentionItem {
	return s.Items[:min(len(s.Items), maxVisibleItems)]
}

// CollapsedItems returns the remaining items, unless another page lists them.
func (s attentionSection) CollapsedItems() []attentionItem {
	if s.ListURL != "" {
		return nil
	}
	return s.Items[len(s.VisibleItems()):]
}

// HasOmittedObjects reports whether some objects appear only on the page at ListURL.
func (s attentionSection) HasOmittedObjects() bool {
	shown := 0
	for _, item := range s.VisibleItems() {
		shown += max(item.Count, 1)
	}
	return s.ListURL != "" && shown < s.Count
}

// attention is everything on a page that needs attention.
type attention []attentionSection

// HasObjects reports whether any object is known to need attention.
func (a attention) HasObjects() bool {
	return slices.ContainsFunc(a, func(s attentionSection) bool { return s.Count > 0 })
}

// IsIncomplete reports whether a source could not be read completely.
func (a attention) IsIncomplete() bool {
	return slices.ContainsFunc(a, func(s attentionSection) bool { return s.Warning != "" })
}

// CSSClass returns the color of the most severe item. The result is "good" only if all sources were read.
func (a attention) CSSClass() string {
	for _, s := range a {
		if slices.ContainsFunc(s.Items, func(item attentionItem) bool { return item.CSSClass == "bad" }) {
			return "bad"
		}
	}
	if a.HasObjects() || a.IsIncomplete() {
		return "fair"
	}
	return "good"
}

// loadWarning returns the warning for a source that failed to load, or "" if message is empty.
func loadWarning(source, message string) string {
	if message == "" {
		return ""
	}
	return "Failed to load " + source + ": " + message
}

// newFinding returns a finding in the color of cssClass.
func newFinding(cssClass, text, fix string) []*adminv1.Finding {
	finding := &adminv1.Finding{Level: "warning", Text: text, Fix: fix}
	if cssClass == "bad" {
		finding.Level = "fault"
	}
	return []*adminv1.Finding{finding}
}

// problemAttention shows the list of "fairlead status", except for the entries that other sections show with links.
func problemAttention(user identity.Identity, findings []*adminv1.Finding, loadError string) attentionSection {
	s := attentionSection{ID: "problems", Noun: "problem", Warning: loadWarning("problems", loadError)}
	for i, f := range findings {
		if hasOwnSection(f) {
			continue
		}
		item := attentionItem{Key: fmt.Sprint(f.GetCheck(), i), Title: f.GetCheck(), State: "Warning", CSSClass: "fair",
			Findings: []*adminv1.Finding{f}}
		if f.GetLevel() == "fault" {
			item.State, item.CSSClass = "Error", "bad"
		}
		if !user.Role.IsLimited() {
			item.URL = pagePath("doctor")
		}
		s.Items = append(s.Items, item)
	}
	s.Count = len(s.Items)
	return s
}

func hasOwnSection(f *adminv1.Finding) bool {
	if f.GetCheck() != "accounts-work" {
		return f.GetCheck() == "groups-available" || f.GetCheck() == "groups-rollouts"
	}
	code := reasoncode.Code(f.GetReasonCode())
	canAffectHealthyAccount := code.IsPollFailure() || code == reasoncode.NamespaceMissing
	return !canAffectHealthyAccount // No section lists healthy accounts.
}

func groupAttention(problems *adminv1.ListGroupProblemsResponse, findings []*adminv1.Finding) attentionSection {
	s := attentionSection{ID: "group-problems", Noun: "group problem"}
	if reason := problems.GetCircuitBreaker(); reason != "" {
		s.Items = append(s.Items, attentionItem{Key: "*", Title: "All groups", URL: pagePath("groups"),
			State: "Blocked", CSSClass: "bad",
			Findings: groupFinding(reason, reason, findings)})
	}
	for _, g := range problems.GetGroups() {
		s.Items = append(s.Items, attentionItem{Key: g.GetGroup(), Title: g.GetGroup(),
			URL: pagePath("groups", g.GetGroup()), State: "Rollouts fail", CSSClass: "bad",
			Findings: groupFinding(g.GetReason(), fmt.Sprintf("group %q: %s", g.GetGroup(), g.GetReason()), findings)})
	}
	s.Count = len(s.Items)
	return s
}

// groupFinding returns a finding with the fix and the command of the same entry in the status. The reason code cannot
// identify that entry, because several groups can have one code, and a command names its group.
func groupFinding(reason, statusText string, findings []*adminv1.Finding) []*adminv1.Finding {
	list := newFinding("bad", reason, "")
	for _, f := range findings {
		if f.GetText() == statusText {
			list[0].Fix = f.GetFix()
			list[0].Command = f.GetCommand()
		}
	}
	return list
}

func frozenGroupAttention(groups []*adminv1.Group, loadError string) attentionSection {
	s := attentionSection{ID: "frozen-groups", Noun: "frozen group", Count: len(groups),
		Warning: loadWarning("frozen groups", loadError)}
	for _, g := range groups {
		s.Items = append(s.Items, attentionItem{Key: g.GetName(), Title: g.GetName(), URL: pagePath("freezes"),
			State: "Frozen", CSSClass: "fair", Subtitle: "Deploys to this group are rejected",
			Findings: newFinding("fair", g.GetFreeze(), "")})
	}
	return s
}

func rolloutAttention(problems *adminv1.ListGroupProblemsResponse, loadError string) attentionSection {
	s := attentionSection{ID: "unresolved-rollouts", Noun: "unresolved rollout", Count: len(problems.GetRollouts()),
		Warning: loadWarning("rollouts", loadError)}
	if problems.GetTruncated() {
		s.Warning = "Older rollouts may also need attention. See the Rollouts page."
	}
	for _, r := range problems.GetRollouts() {
		cssClass := "bad"
		if r.GetState() == "paused" || r.GetState() == "rolled_back" {
			cssClass = "fair"
		}
		reasons := []string{r.GetReason(), "", r.GetRollback()}
		if r.GetFailedAccount() != "" {
			reasons[1] = r.GetFailedAccount() + ": " + r.GetFailure()
		}
		reasons = slices.DeleteFunc(reasons, func(text string) bool { return text == "" })
		if len(reasons) == 0 {
			reasons = []string{"no reason was recorded"}
		}
		item := attentionItem{Key: r.GetId(), Title: r.GetVerb() + " " + targetLabel(r.GetTarget()),
			URL: pagePath("rollouts", r.GetId()), Subtitle: "in group " + r.GetGroup(), State: stateLabel(r.GetState()),
			CSSClass: cssClass, Since: r.GetUpdated(),
		}
		for _, reason := range reasons {
			item.Findings = append(item.Findings, newFinding(cssClass, reason, "")...)
		}
		last := item.Findings[len(item.Findings)-1]
		last.Command = "fairlead group show " + shell.Quote(r.GetGroup()) + " --rollout " + shell.Quote(r.GetId())
		if r.GetUser() != "" {
			item.Subtitle += " by " + shortUserName(r.GetUser())
		}
		s.Items = append(s.Items, item)
	}
	return s
}

// unhealthyApplicationsRequest selects the unhealthy applications of all accounts, or of one account.
func unhealthyApplicationsRequest(account string) *adminv1.ListApplicationHealthRequest {
	return &adminv1.ListApplicationHealthRequest{Account: account, Unhealthy: true, Limit: maxVisibleItems}
}

func applicationAttention(list *adminv1.ListApplicationHealthResponse, account, loadError string) attentionSection {
	listQuery, itemQuery := url.Values{"health": {"unhealthy"}}, ""
	if account != "" {
		listQuery.Set("account", account)
		itemQuery = "?account=" + url.QueryEscape(account)
	}
	s := attentionSection{ID: "unhealthy-applications", Noun: "unhealthy application", Count: int(list.GetTotal()),
		ListURL: pagePath("applications") + "?" + listQuery.Encode(),
		Warning: cmp.Or(loadWarning("application health", loadError), list.GetStatus().GetWarning())}
	if s.Warning == "" && !list.GetStatus().GetComplete() {
		s.Warning = "Application health does not cover all accounts yet."
	}
	for _, a := range list.GetApplications() {
		item := attentionItem{Key: a.GetName(), Title: a.GetName(),
			URL:   pagePath("applications", a.GetName()) + itemQuery,
			State: stateLabel(a.GetHealth()), CSSClass: "bad", Findings: newFinding("bad", a.GetReason(), "")}
		if account == "" {
			item.Subtitle = "in " + a.GetAccount()
			if a.GetAccounts().GetFailed()+a.GetAccounts().GetDegraded() > 1 {
				item.Subtitle += " and other accounts"
			}
		}
		s.Items = append(s.Items, item)
	}
	return s
}
