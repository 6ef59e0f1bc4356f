package operationscmd

import (
	"strings"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestPrintOperation_MarksWarnings(t *testing.T) {
	for _, c := range []struct {
		outcome, reason, want string
	}{
		{"succeeded", "", "succeeded\n"},
		{"succeeded", "configmaps/big is applied server-side", "succeeded (with warning)\n"},
		{"failed", "NotFound", "failed\n"},
	} {
		var out strings.Builder
		printOperation(&out, &adminv1.Operation{Outcome: c.outcome, Reason: c.reason}, nil)
		if text := out.String(); !strings.Contains(text, c.want) || !strings.Contains(text, c.reason+"\n") {
			t.Errorf("%q %q:\n%s", c.outcome, c.reason, text)
		}
	}
}

func TestDisplayVerb_NamesDryRuns(t *testing.T) {
	for verb, want := range map[string]string{"rehearsal": "dry run", "apply": "apply"} {
		if got := displayVerb(&adminv1.Operation{Verb: verb}); got != want {
			t.Errorf("%s: got %q, want %q", verb, got, want)
		}
	}
}
