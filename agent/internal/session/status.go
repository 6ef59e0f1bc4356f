package session

import (
	"github.com/fairlead/fairlead/agent/internal/server"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReadinessChecks returns the checks of the readiness probe. The agent is ready when it has a session and has
// passed its startupGate. After that, an unhealthy account does not make it unready.
func (s *Session) ReadinessChecks() []server.HealthCheck {
	state := s.State()
	checks := []server.HealthCheck{{Name: "session", Problem: state.Problem}}
	if !state.Connected && state.Problem == "" {
		checks[0].Problem = "not connected to a bridge"
	}
	if state.Connected && s.cfg.ListProblems != nil {
		if _, reason := s.checkProblems(); reason != "" {
			checks = append(checks, server.HealthCheck{Name: "accounts", Problem: reason})
		}
	}
	return checks
}

// OperationStatuses returns the running operations for the status pages.
func (s *Session) OperationStatuses() []server.OperationStatus {
	running := s.Operations()
	list := make([]server.OperationStatus, 0, len(running))
	for _, r := range running {
		list = append(
			list,
			server.OperationStatus{
				ID:        r.ID,
				Account:   r.Account,
				Verb:      operationVerb(r.Operation),
				StartedAt: r.StartedAt,
				Deadline:  r.StartedAt.Add(r.Timeout),
				Canceled:  r.Canceled,
			},
		)
	}
	return list
}

func operationVerb(op *linkv1.Operation) string {
	if m := op.ProtoReflect(); m.IsValid() {
		if f := m.WhichOneof(m.Descriptor().Oneofs().ByName("operation")); f != nil {
			return string(f.Name())
		}
	}
	return "unknown"
}
