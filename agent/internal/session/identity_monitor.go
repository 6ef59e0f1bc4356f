package session

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// storedIdentityCheckInterval is the interval and the timeout of the checks of the stored key and token.
	storedIdentityCheckInterval = 15 * time.Second
	// maxIdentityProblems is the number of problems that identityProblems can return.
	maxIdentityProblems = 2
)

// identityMonitor holds the failures that would prevent the agent from authenticating later.
type identityMonitor struct {
	storeError   atomic.Pointer[error]
	renewalError atomic.Pointer[string]
}

// runStoredIdentityChecks verifies that a new pod would find the agent's key and token, until ctx is canceled. It
// reports only repeated failures. It also keeps the record of the replicas current.
func (s *Session) runStoredIdentityChecks(ctx context.Context) {
	ticker := time.NewTicker(storedIdentityCheckInterval)
	defer ticker.Stop()
	failures := 0
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wakeReplicaSync:
			s.syncReplicas(ctx)
			continue
		case <-ticker.C:
		}

		err := s.checkStoredIdentity(ctx)
		s.syncReplicas(ctx)
		if err == nil {
			failures = 0
			s.identityMonitor.storeError.Store(nil)
		} else if failures++; failures > 1 && ctx.Err() == nil && s.identityMonitor.storeError.Swap(&err) == nil {
			s.cfg.Log.Error("the agent may be unable to connect after a restart", "error", err.Error())
		}
	}
}

func (s *Session) checkStoredIdentity(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storedIdentityCheckInterval)
	defer cancel()
	repaired, err := s.cfg.Credential.RepairStore(ctx)
	if err != nil {
		return err
	}
	if repaired {
		s.cfg.Log.Warn("stored the agent's key and certificate again, because they were deleted")
	}
	_, err = s.enrollmentToken()
	return err
}

// identityProblems returns the problems of the credentials that the agent presents to bridges.
func (s *Session) identityProblems(now time.Time) (list []*linkv1.Problem) {
	if err := s.identityMonitor.storeError.Load(); err != nil {
		list = append(list, &linkv1.Problem{Type: linkv1.Problem_TYPE_STORED_IDENTITY,
			ReasonCode: string(cmp.Or(reasoncode.FromError(*err), reasoncode.CredentialsUnavailable)),
			Message:    "a new pod may be unable to use the agent's identity: " + (*err).Error()})
	}
	var validity credentials.Validity
	detail := ""
	if s.cfg.ClientCert != nil {
		leaf := s.cfg.ClientCert.Get().Leaf
		validity = credentials.Validity{NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter}
	} else if reason := s.identityMonitor.renewalError.Load(); reason != nil {
		validity.NotBefore, validity.NotAfter = s.cfg.Credential.Validity()
		detail = ", and its renewal fails: " + *reason
	}
	if err := validity.CheckExpiry(now); err != nil {
		list = append(list, &linkv1.Problem{Type: linkv1.Problem_TYPE_AGENT_CERTIFICATE,
			ReasonCode: string(reasoncode.FromError(err)), Message: err.Error() + detail})
	}
	return list
}
