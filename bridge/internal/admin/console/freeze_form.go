package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/humantime"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	freezeTimeLayout = "2006-01-02 15:04"
	// maxFreezePatterns and maxFreezeDuration are the limits of FreezeAccounts, which the preview also checks.
	maxFreezePatterns, maxFreezeDuration = 100, 366 * 24 * time.Hour
)

// freezeFormPage is the template data for the form that freezes accounts.
type freezeFormPage struct {
	// Patterns, End and Reason are the text of the inputs.
	Patterns, End, Reason string
	// AllowUnmatched is true if the user has accepted patterns that match nothing.
	AllowUnmatched           bool
	ErrorMessage, InvalidKey string
	Preview                  *freezePreview
}

// freezePreview describes what a freeze would block.
type freezePreview struct {
	// Digest identifies the previewed inputs.
	Digest, End string
	Accounts    nameList
	// Groups lists the groups that the patterns match. AffectedGroups lists the other groups that have a frozen member.
	Groups, AffectedGroups []string
	Unmatched              []string
	// Replaced lists the active freezes that have one of the patterns.
	Replaced []freezeRow
}

func (c *Console) handleFreezeForm(req *pageRequest) error {
	if !isOperatorOrManager(req.user) {
		return permissionError(req, freezePermissionMessage)
	}
	return c.renderFreezeForm(req, &freezeFormPage{Patterns: strings.Join(req.URL.Query()["account"], ", "), End: "2h"},
		nil)
}

// handleFreeze freezes the accounts if the user has confirmed a preview of the same inputs, and previews the freeze
// otherwise.
func (c *Console) handleFreeze(req *pageRequest) error {
	if !isOperatorOrManager(req.user) {
		return c.auditDenial(req, "account.freeze", req.PostFormValue("patterns"),
			permissionError(req, freezePermissionMessage))
	}
	value := func(key string) string { return strings.TrimSpace(req.PostFormValue(key)) }
	p := &freezeFormPage{Patterns: value("patterns"), End: value("end"), Reason: value("reason"),
		AllowUnmatched: value("unmatched") != ""}
	request, err := p.parse(time.Now())
	if err != nil {
		return c.renderFreezeForm(req, p, connect.NewError(connect.CodeInvalidArgument, err))
	}
	if p.Preview, err = c.previewFreeze(req, request); err != nil {
		return c.renderFreezeForm(req, p, c.auditDenial(req, "account.freeze", p.Patterns, err))
	}
	p.Preview.Digest = digestOf(p.Patterns, p.End)
	switch confirmed := value("confirm"); {
	case confirmed == "":
		return c.renderFreezeForm(req, p, nil)
	case confirmed != p.Preview.Digest:
		p.ErrorMessage = "Nothing was frozen, because the form changed after its preview. Review the new preview."
		return c.renderFreezeForm(req, p, nil)
	case len(p.Preview.Unmatched) > 0 && !p.AllowUnmatched:
		p.InvalidKey = "patterns"
		return c.renderFreezeForm(req, p, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf(
			"nothing was frozen, because %q matches no account or group; correct it, or confirm it in the preview",
			p.Preview.Unmatched[0])))
	}
	if _, err := c.api.FreezeAccounts(req.Context(), request); err != nil {
		return c.renderFreezeForm(req, p, err)
	}
	http.Redirect(req.w, req.Request, pagePath("freezes")+"?done=freeze", http.StatusSeeOther)
	return nil
}

// parse returns the request for the form's inputs. If an input is invalid, it also sets InvalidKey.
func (p *freezeFormPage) parse(now time.Time) (*adminv1.FreezeAccountsRequest, error) {
	patterns := slices.Compact(slices.Sorted(slices.Values(splitPatterns(p.Patterns))))
	err := glob.ValidateAccountPatterns(patterns)
	if len(patterns) > maxFreezePatterns {
		err = fmt.Errorf("accounts: too many patterns (%d, limit %d); use * as a wildcard", len(patterns),
			maxFreezePatterns)
	}
	if err != nil {
		p.InvalidKey = "patterns"
		return nil, err
	}
	end, err := parseFreezeEnd(p.End, now)
	if err != nil {
		p.InvalidKey = "end"
		return nil, fmt.Errorf("duration or end time: invalid value %q: %w", p.End, err)
	}
	if p.Reason == "" {
		p.InvalidKey = "reason"
		return nil, errors.New("a reason is required; it is shown to users whose changes are rejected")
	}
	return &adminv1.FreezeAccountsRequest{Patterns: patterns, Until: timestamppb.New(end), Reason: p.Reason}, nil
}

// parseFreezeEnd parses a duration from now, or a time in UTC.
func parseFreezeEnd(text string, now time.Time) (time.Time, error) {
	end, err := time.Parse(freezeTimeLayout, strings.TrimSuffix(text, " UTC"))
	if err != nil {
		end, err = time.Parse(time.RFC3339, text)
	}
	if duration, durationErr := humantime.Parse(text); durationErr == nil {
		end, err = now.Add(duration), nil
	}
	switch {
	case err != nil:
		return end, fmt.Errorf("use a duration such as 90m, 2h or 3d, or a time in UTC such as %s",
			now.UTC().Add(24*time.Hour).Format(freezeTimeLayout))
	case !end.After(now):
		return end, fmt.Errorf("must be in the future; it is now %s UTC", now.UTC().Format(freezeTimeLayout))
	case end.Sub(now) > maxFreezeDuration:
		return end, errors.New("must be within the next 366 days")
	}
	return end, nil
}

func (c *Console) previewFreeze(req *pageRequest, request *adminv1.FreezeAccountsRequest) (*freezePreview, error) {
	patterns := request.GetPatterns()
	for _, pattern := range patterns {
		if err := c.authorizeFreeze(req, pattern); err != nil {
			return nil, err
		}
	}
	targets, err := c.loadFreezeTargets(req)
	if err != nil {
		return nil, err
	}
	active, err := c.listFreezes(req)
	if err != nil {
		return nil, err
	}
	accounts, groups := targets.match(patterns...)
	preview := &freezePreview{End: formatFreezeEnd(request.GetUntil().AsTime()), Accounts: newNameList(accounts),
		Groups: groups}
	preview.Replaced = slices.DeleteFunc(active,
		func(f freezeRow) bool { return !slices.Contains(patterns, f.GetPattern()) })
	for _, pattern := range patterns {
		if accounts, groups := targets.match(pattern); len(accounts)+len(groups) == 0 {
			preview.Unmatched = append(preview.Unmatched, pattern)
		}
	}
	frozen := sets.New(accounts...)
	for _, g := range targets.groups {
		if !slices.Contains(groups, g.GetName()) && slices.ContainsFunc(g.GetWaves(), func(w *adminv1.Group_Wave) bool {
			return slices.ContainsFunc(w.GetAccounts(), frozen.Has)
		}) {
			preview.AffectedGroups = append(preview.AffectedGroups, g.GetName())
		}
	}
	return preview, nil
}

// renderFreezeForm shows the form with the user's input. problem may be nil.
func (c *Console) renderFreezeForm(req *pageRequest, p *freezeFormPage, problem error) error {
	status := http.StatusOK
	if problem != nil {
		status, p.ErrorMessage = httpStatus(problem), errorMessage(problem)
	}
	return c.render(req, status, "freeze_form", page{Title: "Freeze accounts", ActiveTab: "freezes",
		DisableAutoRefresh: true, Body: p})
}
