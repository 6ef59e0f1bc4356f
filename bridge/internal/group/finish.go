package group

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file reports the result of a rollout in metrics, in the log and to the plugin.

// executionResult is the result of an execution: either the final state of the rollout or a request for new plans.
type executionResult struct {
	// replanRequest is set if the plugin must compute new plans before the rollout can continue.
	replanRequest *rollout.Replan
	state         rollout.State
	errorMessage  string
	warnings      []string
	// outputs holds the command output of one member. It is nil if no step ran.
	outputs *planOutputs
}

// finish logs a rollout that has just ended, counts it in the metrics, and returns its result.
func (c *coordinator) finish(ctx context.Context, state rollout.State) executionResult {
	c.Supervisor.recordOutcome(state.Outcome)
	level := slog.LevelWarn
	if state.Outcome == rollout.Complete {
		level = slog.LevelInfo
	}
	stored, _ := resultMessages(c.spec.Name, state, false)
	c.Log.Log(ctx, level, "rollout ended", "group", c.spec.Name, "rollout", c.id, "outcome", state.Outcome,
		"change", c.verb+" "+c.target, "succeeded", state.CountMembers(rollout.Healthy, rollout.Applied),
		"failed", state.CountMembers(rollout.Failed), "skipped", state.CountMembers(rollout.Skipped),
		"notStarted", state.CountMembers(rollout.Pending), "reason", stored, "duration", time.Since(c.requestedAt))
	c.mu.Lock()
	defer c.mu.Unlock()
	r := executionResult{state: state, outputs: c.outputs}
	r.errorMessage, r.warnings = resultMessages(c.spec.Name, state, !c.isSync)
	return r
}

// resultMessages returns the error or the warnings of a finished rollout. If detailed is true, they may quote Secrets.
func resultMessages(group string, state rollout.State, detailed bool) (errorMessage string, warnings []string) {
	switch {
	case state.Outcome == rollout.Running:
	case state.Outcome.Succeeded():
		for _, warning := range state.Warnings(detailed) {
			warnings = append(warnings, "group "+group+": "+warning)
		}
	default:
		errorMessage = "group " + group + ": " + state.Error(detailed)
	}
	return errorMessage, warnings
}

// respond sends the final response to the plugin. The response is either the rollout's result or a request to compute
// new plans for the next wave.
func (r *rolloutRequest) respond(res executionResult, send func(*clouddriverv1.RolloutResponse)) {
	if res.replanRequest != nil {
		planRequest := &clouddriverv1.RolloutResponse_PlanRequest{Members: res.replanRequest.Members,
			Wave: uint32(res.replanRequest.Wave)}
		send(&clouddriverv1.RolloutResponse{End: &clouddriverv1.RolloutResponse_Plan{Plan: planRequest}})
		return
	}
	for _, warning := range res.warnings {
		r.onProgress("Warning: " + warning)
	}
	end := &clouddriverv1.RolloutResponse_Result{Error: res.errorMessage}
	if res.errorMessage == "" {
		if n := len(res.state.Members); n > 0 {
			r.onProgress(fmt.Sprintf("group %s: rollout %s succeeded in %d of %d clusters", r.spec.Name, r.id,
				res.state.CountMembers(rollout.Healthy, rollout.Applied), n))
		}
		end.Member, end.Outputs = r.renderOutputs(res.outputs)
	}
	send(resultFrame(end))
}

// renderOutputs returns kubectl's output for each command in the plan of one member, and the name of that member.
func (r *rolloutRequest) renderOutputs(o *planOutputs) (member string,
	rendered []*clouddriverv1.RolloutResponse_Output) {
	if o != nil {
		member = o.member
	} else if i := slices.IndexFunc(r.members, func(name string) bool {
		return !r.plans[name].planningFailed()
	}); i >= 0 {
		member = r.members[i]
	}
	p := r.plans[member]
	if p.planningFailed() {
		return member, nil
	}
	for i, op := range p.Commands {
		outcome, printed := failedOutcome("the command is invalid"), []byte(nil)
		if op != nil {
			outcome, printed = o.forCommand(p.Plan, i)
		}
		stdout, stderr, code := kubectl.Render(op, outcome, nil)
		rendered = append(rendered, &clouddriverv1.RolloutResponse_Output{
			Stdout: append(printed, stdout...), Stderr: []byte(stderr), Code: int32(code),
		})
	}
	return member, rendered
}

func resultFrame(r *clouddriverv1.RolloutResponse_Result) *clouddriverv1.RolloutResponse {
	return &clouddriverv1.RolloutResponse{End: &clouddriverv1.RolloutResponse_Result_{Result: r}}
}
