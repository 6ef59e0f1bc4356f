package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/shell"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file reports the result of a rollout in metrics, in the log and to the plugin.

// executionResult is the result of a coordinator: either the final state of the rollout or a request for new plans.
type executionResult struct {
	// replanRequest is set if the plugin must compute new plans before the rollout can continue.
	replanRequest *rollout.Replan
	state         rollout.State
	errorMessage  string
	warnings      []string
	// rollbackMessage is the part of errorMessage that describes the automatic rollback, if there is one.
	rollbackMessage string
	// isRecorded reports whether the rollout is in the journal.
	isRecorded bool
	// failsJobStatus is the field of the same name in RolloutResponse.Result.
	failsJobStatus bool
	// outputs holds the command output of one member. It is nil if no step ran.
	outputs *journal.Outputs
}

// finish logs a rollout that has just ended, counts it in the metrics, and returns its result.
func (c *coordinator) finish(ctx context.Context, state rollout.State) executionResult {
	c.Supervisor.RecordOutcome(state.Outcome)
	level := slog.LevelWarn
	if state.Outcome == rollout.Complete {
		level = slog.LevelInfo
	}
	stored, _ := journal.ResultMessages(c.Spec.Name, state, false)
	c.Log.Log(ctx, level, "rollout ended", "group", c.Spec.Name, "rollout", c.id, "outcome", state.Outcome,
		"change", c.verb+" "+c.target, "succeeded", state.CountMembers(rollout.Healthy, rollout.Applied),
		"failed", state.CountMembers(rollout.Failed), "skipped", state.CountMembers(rollout.Skipped),
		"notStarted", state.CountMembers(rollout.Pending), "reasonCode", state.OutcomeCode(), "reason", stored,
		"duration", time.Since(c.requestedAt))
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()
	r := executionResult{state: state, outputs: c.tracker.outputs, isRecorded: c.saver.inJournal}
	r.errorMessage, r.warnings = journal.ResultMessages(c.Spec.Name, state, !c.isSync)
	return r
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
	end := &clouddriverv1.RolloutResponse_Result{Error: res.errorMessage, FailsJobStatus: res.failsJobStatus}
	if res.errorMessage == "" || res.failsJobStatus {
		end.Member, end.Outputs = r.renderOutputs(res.outputs)
	}
	if res.errorMessage == "" {
		r.reportSuccess(res.state)
	} else {
		end.ErrorSections = res.errorSections(r.Spec.Name)
		if res.isRecorded {
			end.Rollout = &clouddriverv1.RolloutLink{Id: r.id}
		}
	}
	send(resultFrame(end))
}

// rewordForCleanup returns a send function for the cleanup that ends a Deploy stage. Its errors must not claim that
// nothing was changed, because users read them as the result of the whole stage.
func rewordForCleanup(send func(*clouddriverv1.RolloutResponse)) func(*clouddriverv1.RolloutResponse) {
	replacer := strings.NewReplacer(rollout.NoChangeNote, "the deploy succeeded, but no old version was deleted")
	return func(response *clouddriverv1.RolloutResponse) {
		if result := response.GetResult(); result != nil {
			result.Error = replacer.Replace(result.GetError())
			for _, section := range result.GetErrorSections() {
				section.Text = replacer.Replace(section.GetText())
			}
		}
		send(response)
	}
}

// reportSuccess names the members whose plans are empty, and counts the members in which the rollout has succeeded.
func (r *rolloutRequest) reportSuccess(state rollout.State) {
	idle := slices.DeleteFunc(slices.Clone(r.Members), func(name string) bool {
		return r.Plans[name].PlanningFailed() || !r.Plans[name].IsEmpty()
	})
	if len(idle) > 0 && r.action() != history.Cleanup { // Most cleanups find no version to delete.
		r.onProgress("Warning: group " + r.Spec.Name + ": " + r.verb + ": nothing to change in " +
			rollout.FormatNames(idle))
	}
	if n := len(state.Members); n > 0 {
		r.onProgress(fmt.Sprintf("group %s: rollout %s succeeded in %d of %d clusters", r.Spec.Name, r.id,
			state.CountMembers(rollout.Healthy, rollout.Applied),
			max(n, len(r.Members)+len(r.earlierStages.ExcludedMembers))))
	}
}

// errorSections returns the error of a rollout as a headline, the cause, and the outcome for the changed members.
func (res executionResult) errorSections(group string) []*clouddriverv1.RolloutResponse_Section {
	headline, cause := res.state.SplitError()
	outcome := res.rollbackMessage
	if changed := res.state.ChangedNames(); outcome == "" && len(changed) > 0 {
		outcome = "changed " + rollout.FormatNames(changed) + "; no automatic rollback"
	}
	return slices.DeleteFunc([]*clouddriverv1.RolloutResponse_Section{
		{Text: "group " + group + ": " + headline}, {Title: "Cause", Text: cause}, {Title: "Outcome", Text: outcome},
	}, func(s *clouddriverv1.RolloutResponse_Section) bool { return s.GetText() == "" })
}

// renderOutputs returns kubectl's output for each command in the plan of one member, and the name of that member.
func (r *rolloutRequest) renderOutputs(o *journal.Outputs) (account string,
	rendered []*clouddriverv1.RolloutResponse_Output) {
	if o != nil {
		account = o.Member
	} else if i := slices.IndexFunc(r.Members, func(name string) bool {
		return !r.Plans[name].PlanningFailed()
	}); i >= 0 {
		account = r.Members[i]
	}
	p := r.Plans[account]
	if p.PlanningFailed() {
		return account, nil
	}
	for i, op := range p.Commands {
		outcome, printed := member.FailedOutcome("the command is invalid"), []byte(nil)
		if op != nil {
			outcome, printed = o.ForCommand(p.Plan, i)
		}
		stdout, stderr, code := kubectl.Render(op, outcome, nil)
		rendered = append(rendered, &clouddriverv1.RolloutResponse_Output{
			Stdout: append(printed, stdout...), Stderr: []byte(stderr), Code: int32(code),
		})
	}
	return account, rendered
}

func resultFrame(r *clouddriverv1.RolloutResponse_Result) *clouddriverv1.RolloutResponse {
	return &clouddriverv1.RolloutResponse{End: &clouddriverv1.RolloutResponse_Result_{Result: r}}
}

// rollBackIfStopped runs or awaits the automatic rollback of a rollout that has ended, and adds the result to the
// rollout's error. It returns an error only if the caller has disconnected and will resume the rollout.
func (c *coordinator) rollBackIfStopped(ctx context.Context, res executionResult) (executionResult, error) {
	if res.state.Outcome != rollout.Stopped || !c.tracker.rollsBackAutomatically() ||
		c.isSync && res.state.WasInterrupted() || len(res.state.ChangedNames()) == 0 {
		return res, nil
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-rollout.DeadlineMargin))
		defer cancel()
	}
	report, err := c.Reverter.RollBackAutomatically(ctx, c.id, job.Progress{Group: c.Spec.Name, Send: c.onProgress})
	switch group := shell.Quote(c.Spec.Name); {
	case errors.Is(ctx.Err(), context.Canceled) && c.resumable:
		return executionResult{}, ctx.Err()
	case errors.Is(err, revert.ErrDatabaseRestored):
		res.rollbackMessage = err.Error()
	case err != nil:
		res.rollbackMessage = fmt.Sprintf("the rollback has not finished (%s); a bridge will resume it; "+
			`see "fairlead group status %s --rollout %s"`, err, group, c.id)
	case !report.HasUndoneRollout():
		res.rollbackMessage = report.Message() + "\n" + report.NextStep(rollback.Command(c.Spec.Name, c.id))
	default:
		res.rollbackMessage = report.Message()
	}
	res.errorMessage += "\n" + res.rollbackMessage
	if c.skipLastWaveHealthCheck { // Only a plugin that sends single commands sets this field.
		res.errorMessage += fmt.Sprintf("\nearlier commands of this stage were not rolled back, such as the "+
			`delete of a recreated resource; see "fairlead group show %s". Only the plugin's rollout feature rolls back `+
			"whole stages", shell.Quote(c.Spec.Name))
	}
	return res, nil
}
