package session

import (
	"context"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// A result without a problem or a finding would allow the handover.
func TestHandoverCheck_ReportsProblemIfCheckCannotRun(t *testing.T) {
	type checkFunc = func(context.Context, *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error)
	for name, check := range map[string]checkFunc{
		"unsupported": nil,
		"failed": func(context.Context, *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
			return &linkv1.HandoverCheckResult{}, errBroken
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFakeBridge(t)
			startAgent(t, b.address, func(cfg *Config, _ *fakeBackend) { cfg.CheckHandover = check })
			p := b.nextSession()
			p.sendWelcome(1 << 20)
			p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_HandoverCheck{
				HandoverCheck: &linkv1.HandoverCheck{Id: 1, Account: "a", TimeoutMs: 60_000}}})

			f := must.ReceiveFirst(t, waitTimeout, "the result", p.up,
				func(f *linkv1.SessionUp) bool { return f.GetHandoverCheckResult() != nil })
			if f.GetHandoverCheckResult().GetProblem() == "" {
				t.Errorf("got %v, want a problem", f)
			}
		})
	}
}
