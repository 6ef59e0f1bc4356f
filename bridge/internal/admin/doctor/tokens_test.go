package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestTokens_ReportsPermanentAndRejectedTokensBriefly(t *testing.T) {
	now := time.Now()
	in := func(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(now.Add(d)) }
	tokens := []*adminv1.Token{
		{Id: "ok-user", Role: "viewer"},
		{Id: "ok-revoked", Revoked: true, LastRejected: in(0)},
		{Id: "ok-pending", Uses: 1, Expires: in(time.Hour)},
		{Id: "ok-unused", Uses: 1, Expires: in(-time.Hour)},
		{Id: "ok-bound", Uses: 1, Used: 1, LastRejected: in(-48 * time.Hour)},
		{Id: "late", Uses: 1, Expires: in(-time.Hour), LastRejected: in(0)},
		{Id: "copied", Uses: 1, Used: 1, Expires: in(-time.Hour), LastRejected: in(0), RejectedAgent: "a\nb"},
	}
	for i := range 200 {
		tokens = append(tokens, &adminv1.Token{Id: fmt.Sprint(i), Accounts: []string{"prod"}})
	}
	findings := checkTokens(t.Context(), &checkInput{Target: &Target{Now: now, Tokens: &TokensStatus{List: tokens}}})
	if len(findings) != 3 {
		t.Fatalf("got %+v, want three findings", findings)
	}
	for i, want := range []string{"expired tokens: late", `agent "a\nb"`, "190 more"} {
		if f := findings[i]; !strings.Contains(f.Text, want) || strings.Contains(f.Text, "ok-") ||
			!strings.Contains(f.Command, "--enroll-within") {
			t.Errorf("got %+v, want %q", f, want)
		}
	}
}

func TestTokens_AcceptsPermanentFleetToken(t *testing.T) {
	tokens := &TokensStatus{
		List:         []*adminv1.Token{{Id: "fleet", Accounts: []string{"edge-*"}}},
		IsFleetToken: map[string]bool{"fleet": true},
	}
	findings := checkTokens(t.Context(), &checkInput{Target: &Target{Now: time.Now(), Tokens: tokens}})
	if findings != nil {
		t.Errorf("got %+v, want no finding", findings)
	}
}
