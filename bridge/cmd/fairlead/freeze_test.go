package main

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
)

func TestWhenAFreezeEndsIsReadAsPeopleWriteIt(t *testing.T) {
	cet := time.FixedZone("CET", 3600)
	now := time.Date(2026, 12, 31, 17, 30, 0, 0, cet)
	for _, c := range []struct{ end, span, want string }{
		{"18:00", "", "2026-12-31T18:00:00+01:00"},
		{"17:30", "", "2027-01-01T17:30:00+01:00"},
		{"9:05", "", "2027-01-01T09:05:00+01:00"},
		{"2027-01-02 08:00", "", "2027-01-02T08:00:00+01:00"},
		{"2027-01-02T08:00", "", "2027-01-02T08:00:00+01:00"},
		{"2027-01-02T08:00:00Z", "", "2027-01-02T08:00:00Z"},
		{"", "90m", "2026-12-31T19:00:00+01:00"},
		{"", "", "--until or --for is required, such as --until 18:00 or --for 2h"},
		{"25:00", "", `--until: invalid time "25:00"; use a format such as 18:00, `},
		{"tomorrow", "", `--until: invalid time "tomorrow"; use a format such as 18:00, `},
		{"2026-12-31 17:30", "", `--until: "2026-12-31 17:30" is in the past; the current time is 2026-12-31 17:30 CET`},
		{"", "3d", "2027-01-03T17:30:00+01:00"},
		{"", "3w", `--for: invalid duration "3w"; use a positive value such as 90m, 2h or 3d`},
		{"", "-1h", `--for: invalid duration "-1h"`},
	} {
		got, err := freezeEnd(c.end, c.span, now)
		said := got.Format(time.RFC3339)
		if err != nil {
			said = err.Error()
		}
		if !strings.HasPrefix(said, c.want) {
			t.Errorf("--until %q --for %q: %s, want %s", c.end, c.span, said, c.want)
		}
	}
}

func TestAccountsAreFrozenAndUnfrozenAtARealBridge(t *testing.T) {
	b, _ := begin(t, "test")
	b.Agent(bridgetest.Hello("agent-1", "prod-eu", "prod-us", "test"))
	b.Until("the accounts are known", func() bool {
		out, _ := typed(t, "account list")
		return strings.Count(out, "Connected") == 3
	})
	for _, c := range []struct {
		args string
		code int
		want []string
	}{
		{"freeze list", 0, []string{"No active freezes."}},
		{"freeze --for 2h --reason x", exitUsage, []string{"missing argument ACCOUNT; usage: fairlead freeze ACCOUNT..."}},
		{"freeze prod-* --for 2h", exitUsage, []string{"--reason is required"}},
		{"freeze prod-* --reason x", exitUsage, []string{"--until or --for is required"}},
		{"freeze prod-* --reason x --for 2h --until 18:00", exitUsage, []string{"[for until] were all set"}},
		{"freeze prod/eu --reason x --for 2h", exitUsage, []string{`pattern "prod/eu" may contain only`}},
		{"freeze prod-* edge --for 2h10m --reason <b>incident</b>", 0, []string{"PATTERN  ACCOUNTS", "prod-*   2  ",
			"edge     0  ", `warning: "edge" matches no account`, "in 2h", "admin.tokenFile", "<b>incident</b>"}},
		{"account list", 0, []string{"prod-eu  Frozen   Connected", "test     Healthy  Connected", "frozen until "}},
		{"account show prod-eu", 0, []string{"changes are rejected until ", "by admin.tokenFile: <b>incident</b>",
			`lift it with "fairlead unfreeze 'prod-*'"`}},
		{"kubectl prod-eu -- delete pod x", 1, []string{`account "prod-eu" is frozen until `}},
		{"unfreeze prod-eu", exitNotFound, []string{`covered by the freeze on "prod-*"`}},
		{"unfreeze prod-* edge", 0, []string{`Lifted the freeze on "prod-*".`, `Lifted the freeze on "edge".`}},
		{"freeze test --for 3h --reason x", 0, []string{"in 3h"}},
		{"freeze list -o name", 0, []string{"test\n"}},
		{"audit list -o wide", 0, []string{"account.freeze", "account.unfreeze", "reason=<b>incident</b>"}},
	} {
		out, code := typed(t, c.args)
		for _, want := range c.want {
			if code != c.code || !strings.Contains(out, want) {
				t.Errorf("fairlead %s: exit code %d, want %d and %q\n%s", c.args, code, c.code, want, out)
			}
		}
	}
	b.Until("the refused change is in the history", func() bool {
		out, _ := typed(t, "operations --outcome refused -o wide")
		return strings.Contains(out, "delete") && strings.Contains(out, "nothing was changed. Reason: <b>incident</b>")
	})
}
