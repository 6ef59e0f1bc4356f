package group

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/redact"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// longestAnswer is what the journal keeps of the first answer: more does not fit into a statement everywhere.
	longestAnswer = 8 << 20
	// continuable is how long after its begin a change that was interrupted is gone on with by whoever repeats it.
	continuable = time.Hour
)

// errTaken ends a change here that another process goes on with.
var errTaken = errors.New("another bridge goes on with it")

// plan is who gets a change, and when.
type plan struct {
	Waves [][]string `json:"waves"`
	// Processes are the agents' that served the members of begun waves when these began.
	Processes map[string][]string `json:"processes,omitempty"`
	Warnings  []string            `json:"warnings,omitempty"`
	// Said is why the change failed.
	Said string `json:"said,omitempty"`
}

// progress is how far a change has come: here, and in the journal as far as the database takes it.
type progress struct {
	g    *Groups
	plan plan
	// secret is true if the change may touch a Secret. The journal then gets no message from a cluster.
	secret bool
	// before are the parts that had ended when this process took the change over, with their problems. first is what
	// the first of them answered.
	before map[string]string
	first  *answer
	// taken is how many waves had begun then.
	taken  int
	cancel context.CancelCauseFunc
	wake   chan struct{}
	ending chan struct{}
	ended  chan struct{}

	writing sync.Mutex // one writes at a time

	mu sync.Mutex
	// row is what the journal has to have, dirty: it has not. recorded: it has the change at all.
	row             store.GroupChange
	parts           []store.GroupPart
	dirty, recorded bool
}

func newOwner() string { return rand.Text() }

// begin opens a change in the journal, or goes on with one: that whose answer broke off, or one that nobody may begin
// twice and that was interrupted.
func (g *Groups) begin(ctx context.Context, r *Rule, op *linkv1.Operation) (context.Context, *progress, error) {
	call, caller := plugin.CallOf(ctx), plugin.CallerOf(ctx)
	described, verb, target := operations.Describe(ctx, op)
	p := &progress{g: g, wake: make(chan struct{}, 1), ending: make(chan struct{}), ended: make(chan struct{})}
	p.secret = redact.MayTouchSecret(op)
	p.row = store.GroupChange{ID: newOwner(), Owner: newOwner(), Group: r.Name, Verb: verb, Target: target,
		User: caller.User, Execution: caller.Execution, Bridge: g.Bridge, State: running, Plan: "{}"}
	former, err := g.former(ctx, r, op, call.Resume)
	if err != nil {
		return ctx, nil, err
	}
	if former != nil {
		err = p.takeOver(ctx, *former)
	} else {
		err = p.open(ctx, op)
	}
	if err != nil {
		return ctx, nil, err
	}
	if p.recorded && call.Resumable != nil {
		call.Resumable(p.row.ID)
	}
	ctx, p.cancel = context.WithCancelCause(described)
	go p.write(context.WithoutCancel(ctx))
	return ctx, p, nil
}

// former finds the change to go on with; nil: there is none.
func (g *Groups) former(ctx context.Context, r *Rule, op *linkv1.Operation, resume string) (*store.GroupChange, error) {
	if resume == "" {
		if repeatable(op) {
			return nil, nil // whoever has it already stays as it is
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		last, err := g.Journal.LastGroupChange(ctx, r.Name)
		if err != nil || len(last) == 0 || last[0].State != interrupted && last[0].State != running ||
			last[0].Silent < 5*signEvery || last[0].Age > continuable || !g.same(&last[0], op) {
			return nil, nil
		}
		return &last[0], nil
	}
	for {
		found, err := g.Journal.FindGroupChange(ctx, resume)
		switch {
		case err == nil && (len(found) == 0 || found[0].Group != r.Name || !g.same(&found[0], op)):
			return nil, fmt.Errorf("group %s: the command broke off, and nothing is known of it any more", r.Name)
		case err == nil:
			return &found[0], nil
		case backoff.Sleep(ctx, time.Second) != nil: // the database may be away with the bridge
			return nil, fmt.Errorf("group %s: the command broke off: %w", r.Name, err)
		}
	}
}

// command is the hash of what members are asked to do. It is sealed, because a Secret's could be guessed.
func command(op *linkv1.Operation) []byte {
	plain := proto.CloneOf(op)
	plain.Caller = nil
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(plain) // it came as such a message
	sum := sha256.Sum256(content)
	return sum[:]
}

func sealName(id string) string { return "group-change/" + id }

func (g *Groups) same(c *store.GroupChange, op *linkv1.Operation) bool {
	kept, err := g.Sealer.Open(sealName(c.ID), c.Command)
	return err == nil && string(kept) == string(command(op))
}

// open writes the first line. Without the database a change goes on, and ends with its bridge.
func (p *progress) open(ctx context.Context, op *linkv1.Operation) (err error) {
	if p.row.Command, err = p.g.Sealer.Seal(sealName(p.row.ID), command(op)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := p.g.Journal.BeginGroupChange(ctx, p.row); err != nil {
		p.g.Log.Warn("a change of a group is not in the journal: no other bridge can go on with it", "group", p.row.Group,
			"error", err.Error())
		return nil
	}
	p.recorded = true
	return nil
}

// takeOver reads how far another process came.
func (p *progress) takeOver(ctx context.Context, c store.GroupChange) error {
	owner := p.row.Owner
	if c.State == running || c.State == interrupted {
		mine, err := p.g.Journal.TakeGroupChange(ctx, c.ID, c.Owner, owner, p.g.Bridge, running)
		if err == nil && !mine {
			err = errTaken
		}
		if err != nil {
			return fmt.Errorf("group %s: %w", c.Group, err)
		}
		c.State = running
	}
	// The former owner may have written until then.
	found, err := p.g.Journal.FindGroupChange(ctx, c.ID)
	if err == nil && len(found) == 0 {
		err = errors.New("the change is forgotten")
	}
	if err != nil {
		return err
	}
	parts, err := p.g.Journal.GroupParts(ctx, c.ID)
	if err != nil {
		return err
	}
	p.row, p.taken, p.recorded, p.before = found[0], found[0].Waves, true, map[string]string{}
	if err := json.Unmarshal([]byte(p.row.Plan), &p.plan); err != nil {
		return fmt.Errorf("group %s: the plan of the change: %w", c.Group, err)
	}
	for _, part := range parts {
		p.before[part.Account] = part.Problem
	}
	p.first, err = p.g.firstAnswer(&p.row)
	p.g.Log.Warn("this bridge goes on with a change of a group that broke off", "group", p.row.Group,
		"change", p.row.Verb+" "+p.row.Target, "state", p.row.State, "wavesBegun", p.taken, "accounts", len(parts))
	return err
}

// keptAnswer is what the journal has of an answer.
type keptAnswer struct{ Outcome, Output []byte }

// firstAnswer is what the first member said; nil: none did yet.
func (g *Groups) firstAnswer(c *store.GroupChange) (*answer, error) {
	if len(c.Printed) == 0 {
		return nil, nil
	}
	var kept keptAnswer
	content, err := g.Sealer.Open(sealName(c.ID), c.Printed)
	if err == nil {
		err = json.Unmarshal(content, &kept)
	}
	first := &answer{outcome: &linkv1.Outcome{}, output: kept.Output}
	if err == nil {
		err = proto.Unmarshal(kept.Outcome, first.outcome)
	}
	if err != nil {
		return nil, fmt.Errorf("group %s: what the first account answered cannot be read: %w", c.Group, err)
	}
	return first, nil
}

// over tells whether the change had ended when it was asked for again, and how.
func (p *progress) over() bool { return p.row.State != running }

// wave notes that a wave begins. An error means that it must not: another process has taken the change over.
func (p *progress) wave(ctx context.Context, i int) error {
	if i < p.taken {
		return context.Cause(ctx)
	}
	p.mu.Lock()
	if p.plan.Processes == nil {
		p.plan.Processes = map[string][]string{}
	}
	for _, member := range p.plan.Waves[i] {
		p.plan.Processes[member] = p.g.Processes(member)
	}
	p.row.Waves = i + 1
	p.note()
	p.mu.Unlock()
	p.flush(ctx)
	return context.Cause(ctx)
}

// note has the journal get the plan. The lock is held.
func (p *progress) note() {
	content, _ := json.Marshal(p.plan) // texts and lists of them
	p.row.Plan, p.dirty = string(content), true
}

// part notes how a member's part ended.
func (p *progress) part(ctx context.Context, a *answer, problem string) {
	if ctx.Err() != nil {
		return // whoever goes on with the change asks the member again
	}
	p.mu.Lock()
	if problem == "" && p.row.Printed == nil && len(a.output) < longestAnswer {
		outcome, _ := proto.Marshal(p.storedOutcome(a.outcome))
		content, _ := json.Marshal(keptAnswer{Outcome: outcome, Output: a.output})
		if sealed, err := p.g.Sealer.Seal(sealName(p.row.ID), content); err == nil {
			p.row.Printed, p.dirty = sealed, true
		}
	}
	p.parts = append(p.parts, store.GroupPart{Account: a.member, Problem: problem})
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// write follows the change with the journal until close.
func (p *progress) write(ctx context.Context) {
	defer close(p.ended)
	ticker := time.NewTicker(signEvery)
	defer ticker.Stop()
	for {
		select {
		case <-p.ending:
			return
		case <-p.wake:
			p.flush(ctx)
		case <-ticker.C:
			p.flush(ctx)
			p.sign(ctx)
		}
	}
}

// sign says that this process still does the change.
func (p *progress) sign(ctx context.Context) {
	if !p.recorded {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if mine, err := p.g.Journal.KeepGroupChange(ctx, p.row.ID, p.row.Owner); err == nil && !mine {
		p.cancel(errTaken)
	}
}

// flush writes what the journal lacks. What the database does not take is written with the next lines.
func (p *progress) flush(ctx context.Context) {
	p.writing.Lock()
	defer p.writing.Unlock()
	p.mu.Lock()
	row, parts, dirty := p.row, p.parts, p.dirty
	p.parts, p.dirty = nil, false
	p.mu.Unlock()
	if !p.recorded || !dirty && len(parts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	mine, err := true, error(nil)
	if dirty { // first, because a part that succeeded says that the first answer is there
		mine, err = p.g.Journal.SaveGroupChange(ctx, row)
	}
	if err == nil && mine && len(parts) > 0 {
		err = p.g.Journal.PutGroupParts(ctx, row.ID, parts)
	}
	if err != nil {
		p.mu.Lock()
		p.parts, p.dirty = append(parts, p.parts...), true
		p.mu.Unlock()
	}
	if !mine {
		p.cancel(errTaken)
	}
}

// close ends the change in the journal, unless somebody can still go on with it: because its caller is gone, or another
// process has it.
func (p *progress) close(ctx context.Context, end ending, said string) {
	if p.secret {
		said = redact.Summary(said)
	}
	p.mu.Lock()
	if !errors.Is(ctx.Err(), context.Canceled) && !p.over() {
		p.row.State, p.plan.Said = string(end), said
		p.note()
	}
	p.mu.Unlock()
	p.flush(ctx)
	close(p.ending)
	<-p.ended
	p.cancel(nil)
}

// id is a member's operation, the same one whoever asks for it. Another attempt is another operation.
func (p *progress) id(member, attempt string) string {
	sum := sha256.Sum256([]byte(p.row.ID + "/" + attempt + "/" + member))
	return hex.EncodeToString(sum[:16])
}
