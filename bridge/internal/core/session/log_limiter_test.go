package session

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/proto/link"
)

// An agent with the wrong token reconnects repeatedly and declares many accounts each time.
func TestLogLimiter_LimitsRejectionsAcrossSessions(t *testing.T) {
	var out bytes.Buffer
	service := New(Config{Accounts: accounts.New(accounts.Options{})})
	for _, name := range []string{"token a", "token b"} {
		for range 3 {
			sess := &session{service: service, identity: identity.Identity{Name: name, Patterns: []string{"x"}},
				log: slog.New(slog.NewTextHandler(&out, nil))}
			nt := &notifier{session: sess}
			for n := range 1000 {
				account := fmt.Sprint("account-", n)
				nt.handleEvent(link.Note{What: link.NoteRefused, Account: account,
					Reason: "the token does not cover it"})
				nt.handleEvent(link.Note{What: link.NoteDiscarded, Account: account})
			}
		}
	}
	for _, name := range []string{"token a", "token b"} {
		if n := strings.Count(out.String(), `identity="`+name+`"`); n < 10 || n > 2*maxRejectionLogLines { // Two rejection types.
			t.Errorf("of %s the log has %d lines", name, n)
		}
	}
	if !strings.Contains(out.String(), "account-9 ") || !strings.Contains(out.String(), "counted but not logged") {
		t.Error("the log does not say which accounts were refused, or that there are more")
	}
}
