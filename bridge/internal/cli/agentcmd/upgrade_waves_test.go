package agentcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// fakeUpgrades upgrades every agent that has no entry in states.
type fakeUpgrades struct {
	cmdutil.AdminClient
	states map[string]string
}

func (f fakeUpgrades) UpgradeAgent(_ context.Context,
	r *adminv1.UpgradeAgentRequest) (*adminv1.UpgradeAgentResponse, error) {
	return &adminv1.UpgradeAgentResponse{Agent: &adminv1.AgentUpgrade{
		Account: r.GetAccount(), State: cmp.Or(f.states[r.GetAccount()], agentupgrade.StateUpgraded)}}, nil
}

func TestWaveRunner_StopsAfterFailedWave(t *testing.T) {
	for want, states := range map[string]map[string]string{
		"200 upgraded":                       nil,
		"199 pending, 1 failed":              {"0": "failed"},
		"198 pending, 1 skipped, 1 failed":   {"0": "skipped", "1": "failed"},
		"4 upgraded, 195 pending, 1 failed":  {"1": "failed"},
		"49 upgraded, 150 pending, 1 failed": {"25": "failed"},
	} {
		plan := &adminv1.PlanAgentUpgradeResponse{}
		for i := range 200 {
			plan.Agents = append(plan.Agents, &adminv1.AgentUpgrade{Account: fmt.Sprint(i), State: "pending"})
		}
		err := waveRunner{options: &cmdutil.Options{IsTerminal: cmdutil.IsTerminal}, progress: io.Discard,
			client: fakeUpgrades{states: states}}.run(t.Context(), plan)
		var out strings.Builder
		printUpgrade(&out, plan, false, false)
		if !strings.HasSuffix(out.String(), ": "+want+".\n") || (err == nil) != (states == nil) {
			t.Errorf("got %v and\n%s\nwant %s", err, &out, want)
		}
	}
}
