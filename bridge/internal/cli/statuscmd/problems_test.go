package statuscmd

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestPrintProblems_ShowsSeverityAndCommand(t *testing.T) {
	status := &adminv1.GetStatusResponse{SealingKey: "key"}
	for _, f := range []problem.Finding{
		{Check: "first", Level: problem.Fault, Text: "cause", Fix: "remedy", Command: "fairlead group list"},
		{Check: "second", Level: problem.Warning, Text: "a; b; c"},
	} {
		status.Findings = append(status.Findings, f.ToProto())
		status.Problems = append(status.Problems, f.String())
	}

	var out strings.Builder
	printProblems(&out, status, time.Now())

	const want = `PROBLEMS 1 error, 1 warning

error first
why cause
fix remedy
run fairlead group list

warning second
why a
why b
why c
run fairlead doctor

`
	if got := strings.ReplaceAll(out.String(), "\t", " "); got != want {
		t.Errorf("got:\n%s", got)
	}
}
