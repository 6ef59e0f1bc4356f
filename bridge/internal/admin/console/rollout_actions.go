package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file aborts and rolls back rollouts, each after a confirmation.

// rollbackDryRunTimeout is shorter than the minute after which many proxies close a request.
const rollbackDryRunTimeout = 45 * time.Second

// CanAbort reports whether the user may abort the rollout or its rollback, and one of them is running.
func (s rolloutSummary) CanAbort() bool {
	return s.GetCanManage() && (isInProgress(s.Rollout) || s.StopsRollback())
}

// StopsRollback reports whether an abort would stop the rollback instead of the rollout.
func (s rolloutSummary) StopsRollback() bool {
	return s.GetAbortEffect() == string(rollout.RollbackStopped)
}

// CanRollBack reports whether the user may roll back the rollout, and something is left to restore.
func (s rolloutSummary) CanRollBack() bool {
	return s.GetCanManage() && !rolloutview.IsRunning(s.Rollout) && s.ChangedCount > 0 &&
		(s.GetRollback() == nil || s.GetRollback().GetState() == string(rollback.Incomplete))
}

// findManagedRollout is like findRollout, but returns an error unless the user may change the rollout. The API checks
// the permission again. action names the change in the audit log.
func (c *Console) findManagedRollout(req *pageRequest, action string) (rolloutSummary, error) {
	switch r, err := c.findRollout(req); {
	case err != nil:
		return rolloutSummary{}, err
	case r.GetGroupDeleted():
		return rolloutSummary{}, connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("group %q was deleted, so its rollouts cannot be aborted or rolled back", r.GetGroup()))
	case !r.GetCanManage():
		return rolloutSummary{}, c.auditDenial(req, action, r.GetGroup(),
			permissionError(req, fmt.Sprintf("group %q: %s", r.GetGroup(), admin.GroupPermissionMessage)))
	default:
		return summarizeRollout(r), nil
	}
}

// abortPage is the template data for the confirmation of an abort.
type abortPage struct {
	rolloutSummary

	// HasChanged is true if the user confirmed an abort whose effect no longer applies.
	HasChanged bool
}

// Effect returns what happens to the clusters that have the change.
func (p abortPage) Effect() string {
	return rolloutview.DescribeAbortEffect(rollout.AbortEffect(p.GetAbortEffect()))
}

func (c *Console) renderAbort(req *pageRequest, status int, p abortPage) error {
	return c.render(req, status, "rollout_abort", page{Title: "Abort rollout", ActiveTab: "rollouts", Body: p,
		DisableAutoRefresh: true})
}

func (c *Console) handleConfirmAbort(req *pageRequest) error {
	r, err := c.findManagedRollout(req, "group.abort")
	if err != nil {
		return err
	}
	return c.renderAbort(req, http.StatusOK, abortPage{rolloutSummary: r})
}

func (c *Console) handleAbort(req *pageRequest) error {
	r, err := c.findManagedRollout(req, "group.abort")
	if err != nil {
		return err
	}
	// The rollout may have failed while the user was reading. The abort would then stop its automatic rollback.
	if !r.CanAbort() || r.GetAbortEffect() != req.PostFormValue("effect") {
		return c.renderAbort(req, http.StatusConflict, abortPage{r, true})
	}
	if _, err := c.api.AbortRollouts(req.Context(),
		&adminv1.AbortRolloutsRequest{Group: r.GetGroup(), Id: r.GetId()}); err != nil {
		return err
	}
	http.Redirect(req.w, req.Request, r.URL(), http.StatusSeeOther)
	return nil
}

// rollbackPage is the template data for the confirmation of a rollback.
type rollbackPage struct {
	rolloutSummary

	// Refusal is why the rollout cannot be rolled back now. The page then has no form.
	Refusal string
	// Prediction is the summary of the dry run, and Results has its details. Both are empty if the dry run timed out.
	Prediction string
	Results    reasonList
	// IsIncomplete is true if the dry run shows clusters that would not be restored.
	IsIncomplete bool
}

// AllowsPartial reports whether the page warns that some clusters may keep the change, so that the confirmation allows
// a partial rollback.
func (p rollbackPage) AllowsPartial() bool { return p.IsIncomplete || p.Prediction == "" }

func (c *Console) renderRollback(req *pageRequest, status int, p rollbackPage) error {
	return c.render(req, status, "rollout_rollback", page{Title: "Roll back rollout", ActiveTab: "rollouts", Body: p,
		DisableAutoRefresh: true})
}

func (c *Console) handleConfirmRollback(req *pageRequest) error {
	r, err := c.findManagedRollout(req, "group.rollback")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(req.Context(), rollbackDryRunTimeout)
	defer cancel()
	// Allow a partial rollback, so that the dry run lists the clusters without a previous state instead of failing.
	response, err := c.api.RollBackRollout(ctx, &adminv1.RollBackRolloutRequest{
		Group: r.GetGroup(), Id: r.GetId(), DryRun: true, AllowPartial: true})
	p := rollbackPage{rolloutSummary: r}
	switch {
	case connect.CodeOf(err) == connect.CodeFailedPrecondition:
		p.Refusal = errorMessage(err)
	case err != nil && ctx.Err() != nil: // Slow clusters must not keep the user from rolling back the others.
	case err != nil:
		return err
	default:
		p.setPrediction(response.GetRollout())
	}
	return c.renderRollback(req, http.StatusOK, p)
}

func (p *rollbackPage) setPrediction(r *adminv1.Rollout) {
	switch report := r.GetRollback(); {
	case rolloutview.IsRollingBack(r):
		p.Refusal = "the rollback is already running"
	case rolloutview.WasRolledBackEarlier(report):
		p.Refusal = "this rollout was already rolled back"
	default:
		p.Prediction = report.GetSummary()
		p.Results = rolloutLinks{}.newReasonList("", rollbackReasons(report, true), nil)
		p.IsIncomplete = slices.ContainsFunc(report.GetMembers(), func(m *adminv1.Rollback_Member) bool {
			return m.GetState() == string(rollback.MemberNotRestored)
		})
	}
}

// handleRollback starts a rollback and shows its progress. The bridge runs the rollback without this request.
func (c *Console) handleRollback(req *pageRequest) error {
	r, err := c.findManagedRollout(req, "group.rollback")
	if err != nil {
		return err
	}
	_, err = c.api.RollBackRollout(req.Context(), &adminv1.RollBackRolloutRequest{
		Group: r.GetGroup(), Id: r.GetId(), NoWait: true, AllowPartial: req.PostFormValue("partial") != ""})
	if connect.CodeOf(err) == connect.CodeFailedPrecondition {
		return c.renderRollback(req, http.StatusConflict, rollbackPage{rolloutSummary: r, Refusal: errorMessage(err)})
	}
	if err != nil {
		return err
	}
	http.Redirect(req.w, req.Request, r.URL(), http.StatusSeeOther)
	return nil
}
