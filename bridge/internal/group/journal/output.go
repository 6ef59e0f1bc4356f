package journal

import (
	"bytes"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxOutputBytes limits the output that a rollout keeps. On some databases, more would not fit in one SQL statement.
const maxOutputBytes = 8 << 20

// Outputs holds one member's responses to the steps of its plan. They are returned to the caller as the responses
// of the whole group.
type Outputs struct {
	Member     string
	Steps      []stepOutput
	totalBytes int
}

type stepOutput struct {
	Outcome *linkv1.Outcome
	output  []byte
	// outputDropped is true if the output was too long to keep.
	outputDropped  bool
	mayTouchSecret bool
}

// Add appends the response to a step.
func (o *Outputs) Add(step plan.Step, a member.Result) {
	s := stepOutput{Outcome: a.Outcome, output: a.Output, mayTouchSecret: step.MayTouchSecret}
	if s.outputDropped = a.Truncated || o.totalBytes+len(a.Output) > maxOutputBytes; s.outputDropped {
		s.output = nil
	}
	o.totalBytes += len(s.output)
	o.Steps = append(o.Steps, s)
}

// storedOutput is the JSON in the journal's "printed" column. Outcome, Output and Dropped describe the first step, and
// More holds the remaining steps. Member names the member that produced the output. Release 0.2.0 stored only Outcome
// and Output.
type storedOutput struct {
	Outcome, Output []byte
	Dropped         bool           `json:",omitempty"`
	Member          string         `json:",omitempty"`
	More            []storedOutput `json:",omitempty"`
}

// EncryptOutputs encodes and encrypts outputs for the journal. It omits the cluster's messages about steps that may
// involve a Secret.
func (j *Journal) EncryptOutputs(id string, o *Outputs) ([]byte, error) {
	if o == nil || len(o.Steps) == 0 {
		return nil, nil
	}
	var all []storedOutput
	for _, step := range o.Steps {
		outcome := proto.CloneOf(step.Outcome)
		if step.mayTouchSecret {
			if outcome.Notes = nil; len(outcome.GetWarnings()) > 0 {
				outcome.Warnings = []string{redact.WarningMessage}
			}
		}
		content, err := proto.Marshal(outcome)
		if err != nil {
			return nil, err
		}
		all = append(all, storedOutput{Outcome: content, Output: step.output, Dropped: step.outputDropped})
	}
	first := all[0]
	first.Member, first.More = o.Member, all[1:]
	return j.EncryptJSON(id, first)
}

// DecryptOutputs returns the outputs stored in a journal row, or nil if no member has applied the change yet.
func (j *Journal) DecryptOutputs(row store.Rollout) (o *Outputs, err error) {
	if len(row.EncryptedOutput) == 0 {
		return o, nil
	}
	var first storedOutput
	if err := j.decryptJSON(row.ID, row.EncryptedOutput, &first); err != nil {
		return nil, fmt.Errorf("cannot read the output of rollout %s: %w", row.ID, err)
	}
	o = &Outputs{Member: first.Member}
	for _, stored := range append([]storedOutput{first}, first.More...) {
		step := stepOutput{Outcome: &linkv1.Outcome{}, output: stored.Output, outputDropped: stored.Dropped}
		if err := proto.Unmarshal(stored.Outcome, step.Outcome); err != nil {
			return nil, fmt.Errorf("cannot read the output of rollout %s: %w", row.ID, err)
		}
		o.Steps = append(o.Steps, step)
	}
	return o, nil
}

// ForCommand returns the outcome and output of one command of a plan, as kubectl would print them. o may be nil. If an
// output is missing, the manifest is used instead of the live object.
func (o *Outputs) ForCommand(p *plan.Plan, command int) (*linkv1.Outcome, []byte) {
	outcome, op := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, p.Commands[command]
	var printed [][]byte
	for i, step := range p.Steps {
		if step.CommandIndex != command {
			continue
		}
		output := kube.Manifests(step.Op)
		if o != nil && i < len(o.Steps) {
			s := o.Steps[i]
			outcome.Warnings = append(outcome.Warnings, s.Outcome.GetWarnings()...)
			outcome.Notes = append(outcome.Notes, s.Outcome.GetNotes()...)
			outcome.Effects = append(outcome.Effects, s.Outcome.GetEffects()...)
			if !s.outputDropped {
				output = s.output
			}
		}
		printed = append(printed, output)
	}
	switch {
	case len(printed) == 0 && p.IsVerificationCommand(command):
		// Without output, Clouddriver omits the Job from its result, so Orca does not wait for the deleted Job.
	case len(printed) == 0:
		return member.FailedOutcome("no objects passed to " + operations.Verb(op)), nil
	case len(printed) > 1 && op.GetApply() != nil:
		items := make([]json.RawMessage, len(printed))
		for i := range printed {
			items[i] = printed[i]
		}
		if list, err := kube.EncodeList(items); err == nil {
			return outcome, list
		}
	}
	return outcome, bytes.Join(printed, nil)
}
