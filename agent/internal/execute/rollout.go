package execute

import (
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cli-runtime/pkg/resource"
	"k8s.io/kubectl/pkg/cmd/rollout"
	"k8s.io/kubectl/pkg/cmd/set"
	"k8s.io/kubectl/pkg/polymorphichelpers"
	"k8s.io/kubectl/pkg/scheme"

	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// rolloutHistory prints kubectl's table of revisions, or the pod template of one revision.
func (r *execution) rolloutHistory(op *linkv1.RolloutHistory) error {
	c := r.newCommand("history", op.GetNamespace())
	o := rollout.NewRolloutHistoryOptions(c.streams)
	c.addFlags(o.PrintFlags)
	if err := o.Complete(c.factory, c.cobraCmd, []string{op.GetKind() + "/" + op.GetName()}); err != nil {
		return err
	}
	o.Revision = op.GetRevision()
	if err := o.Validate(); err != nil {
		return err
	}
	return c.collectStderr(o.Run())
}

// rolloutUndo rolls back to an earlier revision.
func (r *execution) rolloutUndo(op *linkv1.RolloutUndo) error {
	c := r.newCommand("undo", op.GetNamespace())
	o := rollout.NewRolloutUndoOptions(c.streams)
	o.CmdBaseName = "kubectl"
	c.addFlags(o.PrintFlags)
	if err := o.Complete(c.factory, c.cobraCmd, []string{op.GetKind() + "/" + op.GetName()}); err != nil {
		return err
	}
	o.ToRevision = op.GetToRevision()
	if err := o.Validate(); err != nil {
		return err
	}
	return c.collectStderr(o.RunUndo())
}

// rolloutAction describes a kubectl rollout subcommand that patches a workload.
type rolloutAction struct {
	verb        string
	patchFn     set.PatchFn
	doneMessage string
	// unchangedMessage is printed if the patch is empty. If unchangedError is set, an empty patch is an error instead.
	unchangedMessage string
	unchangedError   func(name string) error
}

func pauseAction() rolloutAction {
	return rolloutAction{
		verb:             "pause",
		patchFn:          set.PatchFn(polymorphichelpers.ObjectPauserFn),
		doneMessage:      "paused",
		unchangedMessage: "already paused",
	}
}

func resumeAction() rolloutAction {
	return rolloutAction{
		verb:             "resume",
		patchFn:          set.PatchFn(polymorphichelpers.ObjectResumerFn),
		doneMessage:      "resumed",
		unchangedMessage: "already resumed",
	}
}

func restartAction() rolloutAction {
	return rolloutAction{
		verb:        "restart",
		patchFn:     set.PatchFn(polymorphichelpers.ObjectRestarterFn),
		doneMessage: "restarted",
		unchangedError: func(name string) error {
			return fmt.Errorf("failed to create patch for %v: %w", name, errJustRestarted)
		},
	}
}

// errJustRestarted has kubectl's text for a workload whose last restart has the current time, in whole seconds.
var errJustRestarted = errors.New("if restart has already been triggered within the past second, please wait before attempting to trigger another")

// rolloutRestart restarts a workload. It waits for the next second if necessary, because Orca does not sleep between
// the stages of an agent account.
func (r *execution) rolloutRestart(op *linkv1.Rollout) error {
	err := r.rollout(op, restartAction())
	if !errors.Is(err, errJustRestarted) {
		return err
	}
	if err := backoff.Sleep(r.ctx, time.Second); err != nil {
		return err
	}
	return r.rollout(op, restartAction())
}

// rollout patches a workload with kubectl's helper for its kind.
func (r *execution) rollout(op *linkv1.Rollout, action rolloutAction) error {
	c := r.newCommand(action.verb, op.GetNamespace())
	result := c.factory.NewBuilder().
		WithScheme(scheme.Scheme, scheme.Scheme.PrioritizedVersionsAllGroups()...).
		NamespaceParam(r.namespaceOrDefault(op.GetNamespace())).DefaultNamespace().
		ResourceTypeOrNameArgs(true, op.GetKind()+"/"+op.GetName()).
		ContinueOnError().
		Latest().
		Flatten().
		Do()
	if err := result.Err(); err != nil {
		return err
	}
	infos, err := result.Infos()
	errs := []error{err}
	for _, patch := range set.CalculatePatches(infos, scheme.DefaultJSONEncoder(), action.patchFn) {
		errs = append(errs, c.applyRolloutPatch(action, patch))
	}
	return c.collectStderr(aggregateErrors(errs))
}

func (c *kubectlCommand) applyRolloutPatch(action rolloutAction, patch *set.Patch) error {
	info := patch.Info
	switch {
	case patch.Err != nil:
		return fmt.Errorf("error: %s %q %w", info.Mapping.Resource.GroupResource(), info.Name, patch.Err)
	case string(patch.Patch) != "{}" && len(patch.Patch) > 0:
	case action.unchangedError != nil:
		return action.unchangedError(info.Name)
	default:
		return c.printResult(info.Object, action.unchangedMessage)
	}
	object, err := resource.NewHelper(info.Client, info.Mapping).
		WithFieldManager("kubectl-rollout").
		Patch(info.Namespace, info.Name, types.StrategicMergePatchType, patch.Patch, nil)
	if err != nil {
		return fmt.Errorf("failed to patch: %w", err)
	}
	if err := info.Refresh(object, true); err != nil {
		return err
	}
	return c.printResult(info.Object, action.doneMessage)
}
