package session

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// maxConcurrentHandoverChecks limits the checks that run at a time. Further checks wait until their timeout.
const maxConcurrentHandoverChecks = 4

// respondToHandoverCheck runs a check and sends its result. The check is canceled if the connection closes.
func (s *Session) respondToHandoverCheck(started link.StartHandoverCheck) {
	s.mu.Lock()
	conn := s.conn
	s.mu.Unlock()
	if conn == nil {
		return
	}

	check := started.Check
	timeout := min(time.Duration(check.GetTimeoutMs())*time.Millisecond, link.MaxHandoverCheckTimeout)
	ctx, cancel := context.WithTimeout(conn.ctx, timeout)
	defer cancel()
	result, err := s.runHandoverCheck(ctx, check)
	if err != nil {
		problem := strings.ToValidUTF8(err.Error(), "\uFFFD")
		result = &linkv1.HandoverCheckResult{Problem: truncate.Message(problem, link.MaxProblemLength)}
	}

	s.cfg.Log.Info("checked the account for a handover", "account", check.GetAccount(),
		"resources", len(check.GetResources()), "reviews", len(check.GetAccess()), "problem", result.GetProblem())
	s.feedStateMachine(func(now time.Time) { s.stateMachine.FinishHandoverCheck(now, started, result) })
}

func (s *Session) runHandoverCheck(ctx context.Context,
	check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	if s.cfg.CheckHandover == nil {
		return nil, errors.New("this agent process does not run handover checks")
	}

	select {
	case s.handoverSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, errors.New("the check timed out while the agent ran other checks; retry later")
	}
	defer func() { <-s.handoverSlots }()
	return s.cfg.CheckHandover(ctx, check)
}
