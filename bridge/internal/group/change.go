package group

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// leastTime is what a wave needs to be begun at all: Clouddriver ends its commands after some minutes.
const leastTime = 5 * time.Second

// change takes a change from member to member, or goes on with one whose bridge went away.
func (g *Groups) change(ctx context.Context, r *Rule, members []string, op *linkv1.Operation,
	output io.Writer) *linkv1.Outcome {
	began := time.Now()
	ctx, p, err := g.begin(ctx, r, op)
	if err != nil {
		return refusal(err.Error(), nil)
	}
	if p.over() {
		return p.repeat(ctx, output)
	}
	if len(p.plan.Waves) == 0 {
		accept, warnings, refuses := g.admit(ctx, r, members, op)
		if refuses != nil {
			g.metrics.ended(refused)
			p.close(ctx, refused, message(refuses))
			return refuses
		}
		p.plan.Waves, p.plan.Warnings = r.parts(accept), warnings
	}
	if p.taken == 0 {
		g.remember(ctx, r, op, false)
	}
	rolled := g.roll(ctx, r, p, op)
	if rolled.stopped {
		return g.stopped(ctx, r, p, rolled)
	}
	failed := rolled.failed
	all := len(slices.Concat(p.plan.Waves...))
	warnings := p.plan.Warnings
	level, end := slog.LevelInfo, complete
	if len(failed)+len(warnings) > 0 {
		level, end = slog.LevelWarn, partial // a cluster lacks what the others have
	}
	g.metrics.ended(end)
	g.Log.Log(ctx, level, "a change has reached a group", "group", r.Name, "accounts", rolled.done,
		"failed", len(failed), "leftOut", warnings, "duration", time.Since(began))
	g.remember(ctx, r, op, true)
	p.close(ctx, end, "")
	_, _ = output.Write(rolled.printed) // a caller that is gone has its answer nowhere
	outcome := rolled.first.outcome
	if len(failed) > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of %d clusters of group %s failed, which it allows:\n%s",
			len(failed), all, r.Name, list(failed)))
	}
	outcome.Warnings = append(outcome.Warnings, warnings...)
	return outcome
}

// admit tells who is to have a change, or what Clouddriver is told because nobody is.
func (g *Groups) admit(ctx context.Context, r *Rule, members []string, op *linkv1.Operation) (
	accept, warnings []string, refuses *linkv1.Outcome) {
	if problem := g.Brake.refusal(ctx); problem != "" {
		return nil, nil, refusal(fmt.Sprintf("group %s: nothing was changed", r.Name), []string{problem})
	}
	if rejected := g.validateScope(ctx, r, members, op); rejected != nil {
		return nil, nil, rejected
	}
	return g.rehearse(ctx, r, members, op)
}

// rolled is how far a change came.
type rolled struct {
	// first is the answer that Clouddriver gets, with what it printed; nil: nobody succeeded.
	first   *answer
	printed []byte
	done    int
	failed  []string
	// stopped: no further wave begins.
	stopped bool
}

func (d rolled) stop(why string) rolled {
	d.failed, d.stopped = append(d.failed, why), true
	return d
}

// roll takes a change from wave to wave.
func (g *Groups) roll(ctx context.Context, r *Rule, p *progress, op *linkv1.Operation) (d rolled) {
	if p.first != nil {
		d.first, d.printed = p.first, p.first.output
	}
	for i, wave := range p.plan.Waves {
		if deadline, limited := ctx.Deadline(); ctx.Err() != nil || limited && time.Until(deadline) < leastTime {
			return d.stop("the time of the command was over")
		}
		if problem := g.Brake.refusal(ctx); i > 0 && i >= p.taken && problem != "" {
			return d.stop(problem)
		}
		if err := p.wave(ctx, i); err != nil {
			return d.stop(err.Error())
		}
		var reached []string
		answers := g.each(ctx, wave, p.apply(op, i < p.taken))
		for j := range answers {
			a := &answers[j]
			if problem := a.problem(op); problem != "" {
				d.failed = append(d.failed, a.member+": "+problem)
				continue
			}
			reached = append(reached, a.member)
			if d.first == nil {
				d.first, d.printed = a, a.output
			}
		}
		g.release(answers)
		d.done += len(reached)
		if i < len(p.plan.Waves)-1 && d.first != nil && i >= p.taken-1 { // earlier ones were ready
			d.failed = append(d.failed, g.settle(ctx, r, reached, objects(op, d.printed))...)
		}
		if len(d.failed) > r.MaximumFailures || d.first == nil && i == len(p.plan.Waves)-1 {
			d.stopped = true
			return d
		}
	}
	return d
}

// stopped says how far a change came.
func (g *Groups) stopped(ctx context.Context, r *Rule, p *progress, d rolled) *linkv1.Outcome {
	begun, rest, all := p.row.Waves, 0, len(slices.Concat(p.plan.Waves...))
	for _, wave := range p.plan.Waves[begun:] {
		rest += len(wave)
	}
	g.metrics.ended(stopped)
	g.Log.Warn("a change of a group was stopped", "group", r.Name, "accounts", d.done, "failed", len(d.failed),
		"notBegun", rest)
	outcome := refusal(fmt.Sprintf("group %s: stopped after wave %d of %d; %d of %d clusters have the change, and %d "+
		"were not begun", r.Name, begun, len(p.plan.Waves), d.done, all, rest), d.failed)
	p.close(ctx, stopped, message(outcome))
	return outcome
}

// rehearse asks every member whether it would accept the change. It returns the members that are to have it, or what
// Clouddriver is told because one refuses.
func (g *Groups) rehearse(ctx context.Context, r *Rule, members []string, op *linkv1.Operation) (
	accept, warnings []string, refuses *linkv1.Outcome) {
	var problems, skipped []string
	ctx, ask := g.rehearsal(ctx, op)
	answers := g.each(ctx, members, awaited(r, ask))
	for i := range answers {
		a := &answers[i]
		switch problem := a.problem(nil); {
		case problem == "":
			accept = append(accept, a.member)
		case a.absent() && r.SkipAbsent:
			skipped = append(skipped, a.member)
		case strings.Contains(problem, "does not support dry run"):
			// An admission webhook that has side effects: its API server refuses each dry run, and says so.
			accept = append(accept, a.member)
		default:
			problems = append(problems, a.member+": "+problem)
		}
	}
	if len(problems) > 0 {
		return nil, nil, refusal(fmt.Sprintf("group %s: %d of %d clusters refuse this, and nothing was changed",
			r.Name, len(problems), len(members)), problems)
	}
	if len(accept) == 0 {
		return nil, nil, refusal(fmt.Sprintf("group %s: no agent is connected, and nothing was changed", r.Name), skipped)
	}
	if len(skipped) > 0 {
		warnings = append(warnings, fmt.Sprintf("%d clusters of group %s have no agent now, and were left out: %s",
			len(skipped), r.Name, strings.Join(skipped, ", ")))
	}
	return accept, warnings, nil
}

// awaited asks members without an agent again, as long as the group gives them.
func awaited(r *Rule, ask part) part {
	return func(ctx context.Context, member string, output io.Writer) (outcome *linkv1.Outcome, err error) {
		for deadline := time.Now().Add(r.AwaitAbsent); ; {
			outcome, err = ask(ctx, member, output)
			if a := (&answer{outcome: outcome, err: err}); !a.absent() || !time.Now().Before(deadline) ||
				backoff.Sleep(ctx, lookPause) != nil {
				return outcome, err
			}
		}
	}
}

// rehearsal is what each member is asked before a change. It has no effect, and its output is nobody's. The context has
// the operation's description then, which is made once for all members.
func (g *Groups) rehearsal(ctx context.Context, op *linkv1.Operation) (context.Context, part) {
	instead := rehearsed(creation(op))
	op = rehearsed(op)
	ctx, _, _ = operations.Describe(ctx, op)
	return ctx, func(ctx context.Context, member string, _ io.Writer) (*linkv1.Outcome, error) {
		outcome, err := g.Runner.Run(ctx, member, op, false, io.Discard)
		if instead == nil || !failedFor(outcome, "NotFound") {
			return outcome, err
		}
		return g.Runner.Run(ctx, member, instead, false, io.Discard)
	}
}

func rehearsed(op *linkv1.Operation) *linkv1.Operation {
	if op == nil {
		return nil
	}
	return &linkv1.Operation{
		Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: op}},
		Caller:    op.GetCaller(),
	}
}

// creation is what members do that lack what they were to replace; nil: nothing. Clouddriver does the same
// (CanDeploy.deploy), but for all members or none.
func creation(op *linkv1.Operation) *linkv1.Operation {
	replace := op.GetReplace()
	if replace == nil {
		return nil
	}
	return &linkv1.Operation{
		Operation: &linkv1.Operation_Create{Create: &linkv1.Create{
			Manifests:    replace.GetManifests(),
			Namespace:    replace.GetNamespace(),
			FieldManager: replace.GetFieldManager(),
			ChangeCause:  replace.GetChangeCause(),
		}},
		Caller: op.GetCaller(),
	}
}
