package robustness

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// maxReportedViolations keeps the output of a systematic bug short.
const maxReportedViolations = 5

// effect is a write that the API server of an account has accepted.
type effect struct {
	write

	account string
}

// checkOperations compares each reported outcome with what the API server received.
func (h *history) checkOperations(t *testing.T) {
	await(t, "delayed writes", func(context.Context) error {
		for _, api := range h.apis {
			if api.pendingWrites.Load() > 0 {
				return errors.New("the API server has not answered all writes")
			}
		}
		return nil
	})
	operations := h.listOperations()
	effects := h.attributeEffects(t, operations)
	violations := 0
	for _, o := range operations {
		err := errors.Join(checkOutcome(o, effects[o]), h.checkAvailability(o), h.checkClosures(o, effects[o]))
		if err == nil {
			continue
		}
		if violations++; violations <= maxReportedViolations {
			t.Errorf("%v:\n%s", err, h.describeScript(o.script, operations, effects))
		}
	}
	if violations > maxReportedViolations {
		t.Errorf("%d operations have violations", violations)
	}
}

// attributeEffects returns the effects of each operation. It fails the test for a write that nobody has requested.
func (h *history) attributeEffects(t *testing.T, operations []*operation) map[*operation][]effect {
	scriptName := regexp.MustCompile(`h\d+r\d+x`)
	effects := map[*operation][]effect{}
	for account, api := range h.apis {
		for _, w := range api.listWrites() {
			if w.receivedAt.Before(h.startedAt) || !w.hasEffect() {
				continue
			}
			o := findCause(operations, scriptName.FindString(w.path+" "+string(w.body)), w)
			if o == nil {
				t.Errorf("no operation requested %s %s at %s", w.method, w.path, h.clock(w.receivedAt))
				continue
			}
			effects[o] = append(effects[o], effect{w, account})
		}
	}
	return effects
}

// findCause returns the last operation of a script that started before a write, or nil.
func findCause(operations []*operation, name string, w write) *operation {
	for _, o := range slices.Backward(operations) {
		if o.script.name == name && o.startedAt.Before(w.receivedAt) {
			return o
		}
	}
	return nil
}

// checkOutcome returns an error unless the reported outcome is true.
func checkOutcome(o *operation, effects []effect) error {
	for _, e := range effects {
		if e.account != o.script.account {
			return fmt.Errorf("a write for account %s reached the cluster of %s", o.script.account, e.account)
		}
	}
	minEffects, maxEffects := 0, 0
	switch {
	case o.step.verb == get:
	case o.outcome == succeeded:
		minEffects, maxEffects = 1, 1
	case o.outcome == unknown:
		maxEffects = 1
	}
	if len(effects) < minEffects || len(effects) > maxEffects {
		return fmt.Errorf("an operation with the outcome %q had %d effects", o.outcome, len(effects))
	}

	printsResource := slices.Contains([]verb{create, apply, get}, o.step.verb)
	if o.outcome == succeeded && printsResource && !strings.Contains(o.output, `"`+o.version+`"`) {
		return fmt.Errorf("the output lacks the version %s: %s", o.version, o.output)
	}
	return nil
}

// checkAvailability returns an error if an operation has failed without a fault that explains the failure.
func (h *history) checkAvailability(o *operation) error {
	want := succeeded
	if o.step.verb == applyRejected {
		want = rejected
	}
	if o.outcome == want {
		return nil
	}
	if o.mustSucceed {
		return fmt.Errorf("an operation without a fault has the outcome %q", o.outcome)
	}
	if h.plan.severity != harmless {
		return nil
	}
	ownBridge := component{bridgeProcess, o.step.host}
	if o.outcome == notStarted && h.plan.affects(ownBridge) {
		return nil // A bridge that shuts down accepts no operations.
	}
	return fmt.Errorf("a harmless fault caused the outcome %q", o.outcome)
}

// checkClosures returns an error if an operation has changed a frozen account, or used a revoked agent.
func (h *history) checkClosures(o *operation, effects []effect) error {
	for _, c := range h.closures {
		if c.account != o.script.account || o.startedAt.Before(c.from) {
			continue
		}
		for _, e := range effects {
			if e.receivedAt.Before(c.until) {
				return fmt.Errorf("account %s was changed while it was %s", c.account, c.reason)
			}
		}
	}
	return nil
}

func (h *history) describeScript(s *script, operations []*operation, effects map[*operation][]effect) string {
	lines := []string{fmt.Sprintf("%s %s in account %s", s.kind, s.name, s.account)}
	for _, o := range operations {
		if o.script != s {
			continue
		}
		lines = append(lines, fmt.Sprintf("%s %s through bridge %d", h.clock(o.startedAt), o.step.verb, o.step.host))
		for _, e := range effects[o] {
			lines = append(lines, fmt.Sprintf("%s   %s %s: %d", h.clock(e.receivedAt), e.method, e.path, e.status))
		}
		lines = append(lines, fmt.Sprintf("%s   %s %s", h.clock(o.endedAt), o.outcome, strings.TrimSpace(o.message)))
	}
	return strings.Join(lines, "\n")
}

// checkOperationHistory checks that the bridges have recorded each successful change once. A killed bridge loses the
// entries that it has not written yet, so only harmless faults must keep them all.
func (h *history) checkOperationHistory(t *testing.T) {
	if h.plan.severity != harmless {
		return
	}
	want := 0
	for _, o := range h.listOperations() {
		if o.outcome == succeeded && o.step.verb != get {
			want++
		}
	}
	await(t, "the operation history", func(ctx context.Context) error {
		const query = `SELECT COUNT(*) FROM fairlead_operation
 WHERE outcome = 'succeeded' AND verb <> 'get' AND target LIKE ?`
		var got int
		if err := h.db.QueryRowContext(ctx, query, fmt.Sprintf("%%h%dr%%", h.plan.seed)).Scan(&got); err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("it has %d successful changes, but callers saw %d", got, want)
		}
		return nil
	})
}
