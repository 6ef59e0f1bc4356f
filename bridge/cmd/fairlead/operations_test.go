package main

import (
	"strings"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestOperationsThatWarnedAreToldFromThoseThatDidNot(t *testing.T) {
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

func TestOperationsShow_NamesTheAgentAndAcceptsAPrefix(t *testing.T) {
	(&fakeBridge{
		agents: []*adminv1.Agent{{Agent: "agent-eu", Instance: "i2"}},
		operations: []*adminv1.Operation{
			{Id: "abc1", Agent: "i1.0f0f", AgentName: "agent-us"},
			{Id: "abc2", Agent: "i2.0f0f"},
			{Id: "def3", Agent: "i3.0f0f"},
		},
	}).start(t)
	expectOutput(t, "operations show abc1", 0, "AGENT agent-us RECEIVED")
	expectOutput(t, "operations show abc2", 0, "AGENT agent-eu RECEIVED")
	expectOutput(t, "operations show de", 0, "ID def3", "AGENT instance i3 (no longer connected)")
	expectOutput(t, "operations show abc", exitUsage, "is ambiguous; it matches abc1, abc2")
	expectOutput(t, "operations show bc", exitNotFound, "not found")
	expectOutput(t, "operations -o wide", 0, "agent-us", "agent-eu")
	expectExactOutput(t, "operations -o name", "abc1\nabc2\ndef3\n")
}

func TestOperations_RejectsUnknownOutcome(t *testing.T) {
	begin(t, "test")
	expectOutput(t, "operations --outcome faild", exitUsage, `unknown outcome "faild"`, "failed")
	expectOutput(t, "operations --outcome failed", 0, "OUTCOME")
}

func TestVerbOf_NamesDryRuns(t *testing.T) {
	for verb, want := range map[string]string{"rehearsal": "dry run", "apply": "apply"} {
		if got := verbOf(&adminv1.Operation{Verb: verb}); got != want {
			t.Errorf("%s: got %q, want %q", verb, got, want)
		}
	}
}
