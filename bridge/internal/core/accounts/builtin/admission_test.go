package builtin

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
)

func TestDecide_LimitsPermissions(t *testing.T) {
	const ops = `{"permissions":{"READ":["dev","ops"],"WRITE":["ops"]}}`
	for _, c := range []struct{ name, builtIn, replacement, want string }{
		{"equal", ops, ops, ""},
		{"narrower, as a list", ops, `{"permissions":[{"read":[" OPS "]}]}`, ""},
		{"a reader becomes a writer", ops, `{"requiredGroupMembership":["dev"]}`, `WRITE to role "dev"`},
		{"empty lists", ops, `{"permissions":{"READ":[]}}`, "every user"},
		{"permissions override groups", ops, `{"permissions":{"READ":["x"]},"requiredGroupMembership":["ops"]}`, `"x"`},
		{"unrestricted original", `{"permissions":{}}`, `{}`, ""},
		{"unreadable original", `{"permissions":7}`, ops, "would grant"},
	} {
		got := decide(Request{Name: "prod", IsMigration: true, Permissions: permission.Parse([]byte(c.replacement))},
			[]Account{{Name: "prod", Provider: kubernetes, Permissions: permission.Parse([]byte(c.builtIn))}},
			store.Reservation{})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestDecide_IgnoresLeftoverReservations(t *testing.T) {
	for reason, want := range map[string]bool{"": false, ReasonFirst: false, ReasonUpgrade: false,
		ReasonMigrated: false, ReasonApproved: true, ReasonReturned: true} {
		got := decide(Request{Name: "prod"}, []Account{{Name: "prod", Provider: kubernetes}},
			store.Reservation{Reason: reason})
		if (got == "") != want {
			t.Errorf("reservation %q: got %q, want accepted=%t", reason, got, want)
		}
	}
}
