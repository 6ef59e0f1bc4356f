package session

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file keeps the marks that the agent declares equal to the stored ones (identity.Replicas), and runs the bridge's
// replica checks.

const (
	// replicaSyncTimeout limits one access to the record. The first access delays the connection.
	replicaSyncTimeout = 5 * time.Second
	// maxUncheckedReplicas limits the processes that wait for a check.
	maxUncheckedReplicas = 64
)

// replicaState is what the agent knows about the processes that have its key. Session.mu guards it.
type replicaState struct {
	record identity.Replicas
	// keyID is set once the record has this process, because only then can the process pass a check.
	keyID string
	// unchecked holds the entries of ReplicaCheck frames until the record has been read for them.
	unchecked map[string]string
	isFailing bool
}

// queueReplicaCheck makes runStoredIdentityChecks read the record now.
func (s *Session) queueReplicaCheck(check *linkv1.ReplicaCheck) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for instance, mark := range check.GetClusterMarks() {
		isKnown := slices.Contains(s.replicas.record.Instances, instance)
		if !isKnown && len(s.replicas.unchecked) < maxUncheckedReplicas {
			s.replicas.unchecked[instance] = mark
			wake.Notify(s.wakeReplicaSync)
		}
	}
}

// registerReplica adds this process to the record before its first connection. A reconnect never waits for the store.
func (s *Session) registerReplica(ctx context.Context) {
	s.mu.Lock()
	isAttempted := s.replicas.keyID != "" || s.replicas.isFailing
	s.mu.Unlock()
	if !isAttempted {
		s.syncReplicas(ctx)
	}
}

// syncReplicas updates the record, and declares the accounts again if the bridge may lack its marks. Calls must not
// overlap.
func (s *Session) syncReplicas(ctx context.Context) {
	if !s.cfg.Credential.IsPersistent() {
		return
	}
	s.mu.Lock()
	last, others := s.replicas.record, maps.Clone(s.replicas.unchecked)
	s.mu.Unlock()

	syncCtx, cancel := context.WithTimeout(ctx, replicaSyncTimeout)
	defer cancel()
	record, err := s.cfg.Credential.SyncReplicas(syncCtx, last, s.cfg.AgentInfo.GetInstance(), others)
	if err != nil && ctx.Err() != nil {
		return
	}
	keyID := s.cfg.Credential.KeyID()
	hasCopy := slices.ContainsFunc(slices.Collect(maps.Values(others)), func(mark string) bool {
		return slices.Contains(record.CopyMarks, mark)
	})
	hasNewMarks := record.ClusterMark != last.ClusterMark || !slices.Equal(record.CopyMarks, last.CopyMarks)

	var wasFailing bool
	s.feedStateMachine(func(now time.Time) {
		wasFailing = s.replicas.isFailing
		s.replicas.isFailing = err != nil
		s.replicas.record = record
		if err == nil {
			s.replicas.keyID = keyID
			for instance := range others {
				delete(s.replicas.unchecked, instance)
			}
		}
		if hasNewMarks || hasCopy {
			s.stateMachine.SetAccounts(now, s.servedAccounts(), nil)
		}
	})

	if err != nil && !wasFailing {
		s.cfg.Log.Warn("cannot store the list of replicas, so a copy of the cluster may go undetected",
			"error", err.Error())
	}
	if hasCopy {
		s.cfg.Log.Warn(`another agent with this agent's key runs in a copy of the cluster; run "fairlead status"`)
	}
}

// servedAccounts returns the current accounts for the state machine. The caller must hold s.mu.
func (s *Session) servedAccounts() []link.Served {
	served := make([]link.Served, 0, len(s.accounts))
	for _, name := range slices.Sorted(maps.Keys(s.accounts)) {
		served = append(served, s.toServed(s.accounts[name].Account))
	}
	return served
}

// toServed returns an account for the state machine, with the marks in its declaration. The caller must hold s.mu.
func (s *Session) toServed(a Account) link.Served {
	declaration := a.Declaration
	if record := s.replicas.record; record.ClusterMark != "" && !a.IsRemote {
		declaration = proto.CloneOf(declaration)
		declaration.ClusterMark = record.ClusterMark
		declaration.CopyMarks = record.CopyMarks
	}
	return link.Served{Account: declaration, Records: catslink.Records{Inventory: a.Inventory}}
}

// describeReplica adds to a Hello what a bridge needs for a ReplicaCheck. The caller must hold s.mu.
func (s *Session) describeReplica(hello *linkv1.Hello) {
	if s.replicas.keyID == "" {
		return
	}
	hello.Agent = proto.CloneOf(hello.GetAgent()) // All connections share the original.
	hello.Agent.KeyId = s.replicas.keyID
	hello.Agent.ClusterMark = s.replicas.record.ClusterMark
}
