package problem

import (
	"slices"
	"strings"
	"testing"
)

func TestToProto_KeepsCommandInFixForOlderClients(t *testing.T) {
	for _, f := range []Finding{{}, {Fix: "repair"}, {Command: "fairlead x"}, {Fix: "repair", Command: "fairlead x"}} {
		f.Code = "Failed"
		message := f.ToProto()
		if !strings.Contains(message.GetFix(), f.Command) || !strings.Contains(f.String(), f.Command) {
			t.Errorf("%q or %q lacks the command", message.GetFix(), f)
		}
		if got := FromProto(message); got != f {
			t.Errorf("got %#v, want %#v", got, f)
		}
	}
}

func TestLines_SplitsOnlyChains(t *testing.T) {
	for text, want := range map[string][]string{
		"":                    nil,
		"a; b":                {"a; b"},
		`a (b; c); "d; e"; f`: {"a (b; c)", `"d; e"`, "f"},
	} {
		if got := Lines(text); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestForTeam_NamesOnlyOwnAccounts(t *testing.T) {
	mine := NewAccountList("mine")
	both := NewAccountList("other", "mine")
	for name, c := range map[string]struct {
		finding Finding
		want    string
	}{
		"own":          {Finding{Accounts: mine, Text: "details"}, "details"},
		"foreign":      {Finding{Accounts: NewAccountList("other")}, ""},
		"shared":       {Finding{Accounts: both, Text: "other", Fix: "other", Command: "other"}, "account mine: "},
		"summarized":   {Finding{Accounts: both, Text: "other", Summary: "cause"}, "account mine: cause"},
		"agent":        {Finding{Check: "agents-configuration", Accounts: mine, Text: "other"}, "account mine: "},
		"older bridge": {Finding{Check: "accounts-writable", Text: "other"}, ""},
		"installation": {Finding{Check: "peers", Text: "other", Fix: "other"}, "the installation"},
	} {
		c.finding.Level = Fault
		got := ForTeam([]Finding{c.finding}, func(account string) bool { return account == "mine" })
		if (len(got) == 0) != (c.want == "") {
			t.Errorf("%s: got %v", name, got)
		}
		for _, f := range got {
			if !strings.HasPrefix(f.Text, c.want) || strings.Contains(f.ToProto().String(), "other") {
				t.Errorf("%s: got %#v", name, f)
			}
		}
	}
}
