package plugin

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakePlanner records its calls.
type fakePlanner struct {
	call.Runner

	calls []string
	scope call.ReadScope
}

func (p *fakePlanner) PlanningRead(_ context.Context, group string, planning *clouddriverv1.Planning,
	op *linkv1.Operation, _ io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	p.calls = append(p.calls, group+" "+planning.GetMember()+" "+op.GetCaller().GetUser())
	return doneOutcome(), p.scope, nil
}

func TestExecute_PlanningReadsButNeverWrites(t *testing.T) {
	for _, c := range []struct {
		command    string
		scope      call.ReadScope
		call, want string
	}{
		{"-o json get pod a", call.ReadScopeMerged, "shops shop-1 ada", `"shared"`},
		{"-o json get pod a", call.ReadScopeMemberRequired, "shops shop-1 ada", `"needsMember"`},
		{"delete pod a", call.ReadScopeMember, "", `"code"`},
	} {
		planner := &fakePlanner{scope: c.scope}
		message := executeRequest("shops", strings.Fields(c.command)...)
		message["planning"] = map[string]any{"member": "shop-1"}
		message["user"] = "ada"
		accounts := newFakeRegistry(newAccount("shops"))
		body, err := io.ReadAll(recordResponse(t.Context(), t, accounts, planner, "Execute", message))
		must.NoError(t, err)
		if strings.Join(planner.calls, ",") != c.call || !strings.Contains(string(body), c.want) {
			t.Errorf("%s: got calls %v and %q, want %q and %s", c.command, planner.calls, body, c.call, c.want)
		}
	}
}
