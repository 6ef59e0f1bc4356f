package viewsapi

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
)

func TestStatus_IsIncompleteIfConnectedAccountIsOutdated(t *testing.T) {
	for name, c := range map[string]struct {
		age                  time.Duration
		staleReason, warning string
		hasFailed, isLoading bool
	}{
		"current":       {age: time.Minute},
		"outdated":      {age: time.Hour, warning: "current for only 1 of 2 accounts", isLoading: true},
		"disconnected":  {age: time.Hour, staleReason: "the account is disconnected"},
		"database down": {age: time.Hour, hasFailed: true, warning: "cannot read the cache"},
	} {
		account := inventory.NewAccount("a", nil)
		account.CheckedAt = time.Now().Add(-c.age)
		view := inventory.View{IsListed: true, HasFailed: c.hasFailed,
			Accounts: []inventory.Account{account, inventory.NewAccount("b", nil)}}
		s := statusToProto(t.Context(), view, inventory.Assessor{Now: time.Now(),
			Staleness: func(string) inventory.Staleness { return inventory.Staleness{Reason: c.staleReason} }})
		if s.GetComplete() != (c.warning == "") || s.GetLoading() != c.isLoading ||
			!strings.Contains(s.GetWarning(), c.warning) {
			t.Errorf("%s: got %v", name, s)
		}
	}
}

func TestGuessApplication(t *testing.T) {
	for _, query := range []string{"Web", "web-7d-x", "web:2.4.1", "eu-1.example.com:5000/shop/web@sha256:ab"} {
		if got := guessApplication(query); got != "web" {
			t.Errorf("%s: got %q", query, got)
		}
	}
}
