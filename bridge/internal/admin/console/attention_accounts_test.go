package console

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestAccountAttention_OmitsWaitingAccount(t *testing.T) {
	a := &adminv1.Account{Name: "prod", State: "waiting", Health: "waiting", Problem: "the name is in use",
		ProblemCode: string(reasoncode.WaitingForHandover), Findings: []*adminv1.Finding{{Level: "warning"}}}

	if got, want := accountStatuses(a), []statusPill{{"Waiting", "none"}}; !slices.Equal(got, want) {
		t.Errorf("got the statuses %v, want %v", got, want)
	}
	if got := accountAttention([]*adminv1.Account{a}, "").CSSClass(); got != "good" {
		t.Errorf("the Fleet page is %q, want good", got)
	}
}

func TestProblemAttention_ShowsWarningOfHealthyAccount(t *testing.T) {
	findings := []*adminv1.Finding{
		{Check: "accounts-work", Level: "warning", ReasonCode: string(reasoncode.NamespaceMissing)},
		{Check: "accounts-work", Level: "fault", ReasonCode: string(reasoncode.AccessLost)},
	}
	items := problemAttention(identity.Identity{}, findings, "").Items
	if len(items) != 1 || items[0].State != "Warning" {
		t.Errorf("got %v, want only the warning", items)
	}
}
