package problems

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// problem describes the finding that a fault must cause.
type problem struct {
	code reasoncode.Code
	// subject is the name of the affected thing, which the text must contain.
	subject string
	// cause is a pattern for the text and the fix, which tells apart the faults that share a code.
	cause string
}

func (p problem) matches(f *adminv1.Finding) bool {
	return f.GetReasonCode() == string(p.code) && f.GetFix() != "" && p.isNamedIn(f.GetText(), f.GetFix())
}

func (p problem) isNamedIn(text, fix string) bool {
	return strings.Contains(text, p.subject) && regexp.MustCompile("(?is)"+p.cause).MatchString(text+" "+fix)
}

// findIn returns the first finding that matches.
func (p problem) findIn(view string, findings []*adminv1.Finding) (*adminv1.Finding, error) {
	if i := slices.IndexFunc(findings, p.matches); i >= 0 {
		return findings[i], nil
	}
	return nil, fmt.Errorf("%s does not list %+v with a fix; it lists:%s", view, p, describe(findings...))
}

func describe(findings ...*adminv1.Finding) string {
	if len(findings) == 0 {
		return " nothing"
	}
	var text strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&text, "\n  %s %s %s: %s; FIX: %s", f.GetLevel(), f.GetCheck(), f.GetReasonCode(), f.GetText(),
			f.GetFix())
	}
	return text.String()
}

// listProblems returns the findings in a bridge's status. The released fields must agree with them.
func listProblems(ctx context.Context, bridge testenv.Bridge) ([]*adminv1.Finding, error) {
	admin, err := bridge.AdminClient()
	if err != nil {
		return nil, err
	}
	response, err := admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	if err != nil {
		return nil, fmt.Errorf("status: %w", err)
	}
	status := response.Msg
	if len(status.GetProblems()) != len(status.GetFindings()) {
		return nil, fmt.Errorf("the problems %q differ from the findings:%s", status.GetProblems(),
			describe(status.GetFindings()...))
	}
	return status.GetFindings(), nil
}

// checkShown returns an error unless "fairlead status" and the Fleet page show a finding's text and fix.
func (in *installation) checkShown(ctx context.Context, bridge testenv.Bridge, want problem,
	f *adminv1.Finding) error {
	status, err := in.cli(ctx, bridge, nil, "status")
	if err != nil {
		return err
	}
	page, err := readFleetPage(ctx, bridge)
	if err != nil {
		return err
	}
	if !strings.HasPrefix(status, "PROBLEMS") {
		return fmt.Errorf("fairlead status does not start with the problems: %s", status)
	}
	status = rowLabelPattern.ReplaceAllString(status, "")
	if !shows(status, f.GetText()) || !shows(status, f.GetFix()) {
		return fmt.Errorf("fairlead status does not show:%s\nit shows: %s", describe(f), status)
	}
	// The page has its own wording for accounts and groups, and a link can replace the command.
	fix := strings.TrimSuffix(f.GetFix(), `. Run "`+f.GetCommand()+`"`)
	for entry := range strings.SplitSeq(page, entrySeparator) {
		if entry = pageText(entry); want.isNamedIn(entry, "") && shows(entry, fix) {
			return nil
		}
	}
	return fmt.Errorf("the Fleet page does not show:%s\nit shows: %s", describe(f), pageText(page))
}

func shows(view, text string) bool { return strings.Contains(wording(view), wording(text)) }

func pageText(markup string) string {
	return html.UnescapeString(tagPattern.ReplaceAllString(markup, " "))
}

// entrySeparator starts each entry of the Fleet page.
const entrySeparator = `<li class="card"`

var (
	// volatilePattern matches punctuation, and the ages and ephemeral ports that change between two requests.
	volatilePattern = regexp.MustCompile(`\b(\d[\d.]*(ms|[dhms]))+\b|:\d{5}\b|\W`)
	// rowLabelPattern omits the label "run", because a fix in the API also has that word before its command.
	rowLabelPattern = regexp.MustCompile(`(?m)^(why|fix) `)
	tagPattern      = regexp.MustCompile(`(\s*<[^>]*>\s*)+`)
)

// wording returns the part of a text that all views have in common.
func wording(text string) string { return volatilePattern.ReplaceAllString(strings.ToLower(text), "") }

// readFleetPage logs in to the console, and returns its home page.
func readFleetPage(ctx context.Context, bridge testenv.Bridge) (string, error) {
	token, err := os.ReadFile(bridge.AdminTokenFile)
	if err != nil {
		return "", err
	}
	return fetch(ctx, http.MethodPost, bridge.Admin+"/console/login", url.Values{"token": {string(token)}})
}

// fetch sends a request as a new browser would, and returns the body.
func fetch(ctx context.Context, method, address string, form url.Values) (string, error) {
	jar, err := cookiejar.New(nil)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form.Encode()))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := (&http.Client{Jar: jar}).Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// checkGauge returns an error unless the metrics of at least one bridge count a finding.
func (in *installation) checkGauge(ctx context.Context, f *adminv1.Finding) error {
	series := fmt.Sprintf("fairlead_bridge_problems{check=%q,level=%q,reason=%q}", f.GetCheck(), f.GetLevel(),
		f.GetReasonCode())
	for _, bridge := range in.env.Bridges {
		metrics, err := fetch(ctx, http.MethodGet, bridge.Metrics, nil)
		if err != nil || regexp.MustCompile(regexp.QuoteMeta(series)+" [1-9]").MatchString(metrics) {
			return err
		}
	}
	return fmt.Errorf("no bridge counts %s", series)
}

// checkDoctor returns an error unless a bridge's doctor reports a problem with the check, the level and the reason code
// of its entry in the status.
func checkDoctor(ctx context.Context, bridge testenv.Bridge, want problem, listed *adminv1.Finding) error {
	admin, err := bridge.AdminClient()
	if err != nil {
		return err
	}
	response, err := admin.Diagnose(ctx, connect.NewRequest(&adminv1.DiagnoseRequest{}))
	if err != nil {
		return fmt.Errorf("doctor: %w", err)
	}
	findings := slices.DeleteFunc(response.Msg.GetFindings(), func(f *adminv1.Finding) bool {
		return f.GetLevel() == "ok" || f.GetLevel() == "skipped"
	})
	for _, f := range findings {
		if f.GetCheck() == listed.GetCheck() && f.GetLevel() == listed.GetLevel() && want.matches(f) {
			return nil
		}
	}
	return fmt.Errorf("doctor does not list:%s\nit lists:%s", describe(listed), describe(findings...))
}
