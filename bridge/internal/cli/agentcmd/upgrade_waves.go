package agentcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// waveGrowth is the size of a wave relative to the number of upgraded agents. A skipped canary does not count.
	waveGrowth  = 4
	maxWaveSize = 25
)

// waveRunner upgrades the pending agents of a plan, and replaces their entries with the results.
type waveRunner struct {
	options  *cmdutil.Options
	progress io.Writer
	client   cmdutil.AdminClient
	version  string
	timeout  time.Duration
}

func (r waveRunner) run(ctx context.Context, plan *adminv1.PlanAgentUpgradeResponse) error {
	pending := inState(plan, agentupgrade.StatePending)
	for number := 1; len(pending) > 0; number++ {
		for _, a := range plan.GetAgents() {
			if a.GetReasonCode() == string(reasoncode.Progressing) {
				return fmt.Errorf("stopped, because another command is upgrading the agent of %s", a.GetAccount())
			}
		}
		size := min(max(1, waveGrowth*len(inState(plan, agentupgrade.StateUpgraded))), maxWaveSize, len(pending))
		wave := pending[:size]
		pending = pending[size:]
		fmt.Fprintf(r.progress, "Wave %d: upgrading %s to %s (%d remaining)\n", number, listAccounts(wave),
			output.OneLine(plan.GetVersion()), len(pending))
		if err := r.runWave(ctx, plan, wave); err != nil {
			return err
		}
		if failed := inState(plan, agentupgrade.StateFailed); len(failed) > 0 {
			return fmt.Errorf("the upgrade failed for %s; fix the cause, and run the command again", listAccounts(failed))
		}
	}
	return nil
}

// runWave waits for every agent of a wave, and returns the first error of a request.
func (r waveRunner) runWave(ctx context.Context, plan *adminv1.PlanAgentUpgradeResponse,
	wave []*adminv1.AgentUpgrade) error {
	finished := make(chan *adminv1.AgentUpgrade, len(wave))
	planned, started := slices.Clone(plan.GetAgents()), time.Now()
	var requests errgroup.Group
	for _, a := range wave {
		requests.Go(func() error {
			result, err := r.upgrade(ctx, a)
			plan.Agents[slices.Index(planned, a)] = result
			finished <- result
			return err
		})
	}
	for left := len(wave); left > 0; left-- {
		done := r.options.StartProgress(r.progress, "waiting for "+english.Pluralize(left, "agent"))
		a := <-finished
		done()
		fmt.Fprintf(r.progress, "  %s (%s)\n", output.OneLine(a.GetAccount()+": "+a.GetState()),
			time.Since(started).Round(time.Second))
	}
	return requests.Wait()
}

// upgrade returns a result even if the request fails.
func (r waveRunner) upgrade(ctx context.Context, a *adminv1.AgentUpgrade) (*adminv1.AgentUpgrade, error) {
	// The bridge may also have to repair an earlier upgrade, and to revert this one.
	const cleanupTimeout = 10 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, r.timeout+cleanupTimeout)
	defer cancel()
	response, err := r.client.UpgradeAgent(ctx, &adminv1.UpgradeAgentRequest{
		Account: a.GetAccount(), Namespace: a.GetNamespace(), Deployment: a.GetDeployment(),
		Version: r.version, TimeoutSeconds: uint32(r.timeout.Seconds()),
	})
	if err != nil {
		a.State, a.ReasonCode = agentupgrade.StateFailed, string(reasoncode.OutcomeUnknown)
		a.Message = "the result is unknown; unless the new pod was verified, a bridge restores the previous image; run the command again"
		return a, err
	}
	return response.GetAgent(), nil
}
