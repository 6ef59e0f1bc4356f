package directory

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// Refresh reads the live bridges, and the sessions and fences that have changed.
func (d *Directory) Refresh(ctx context.Context) error {
	if err := d.lockTables(ctx); err != nil {
		return err
	}
	disconnected, err := d.refreshSessions(ctx)
	if err == nil {
		err = d.opts.Store.ApplyChanges(ctx, &d.fenceCursor, func(changes store.Changes) error {
			return d.reloadFences(ctx, changes)
		})
	}
	<-d.tableLock

	wake.Notify(d.wakeWriter)
	for _, s := range disconnected {
		s.close("disconnect requested by a user")
	}
	return err
}

// refreshSessions returns the sessions that a user asked to disconnect. The caller holds d.tableLock.
func (d *Directory) refreshSessions(ctx context.Context) (disconnected []*localSession, err error) {
	start := time.Now()
	bridges, err := d.opts.Store.Bridges(ctx)
	if err != nil {
		return nil, err
	}
	err = d.opts.Store.ApplyChanges(ctx, &d.sessionCursor, func(changes store.Changes) error {
		agents, err := d.opts.Store.ChangedAgents(ctx, changes)
		if err != nil {
			return err
		}

		d.mu.Lock()
		defer d.mu.Unlock()
		d.setBridges(bridges)
		d.dropMissingSessions(changes, agents)
		disconnected = d.putStoredSessions(agents)
		if start.Sub(d.refreshedAt) > store.BridgeHeartbeatTimeout {
			d.pollingSince = start
		}
		d.refreshedAt = start
		return nil
	})
	return disconnected, err
}

// setBridges replaces otherBridges, and hides or shows the sessions of bridges that have died or returned. The caller
// holds d.mu.
func (d *Directory) setBridges(bridges []store.Bridge) {
	previous := d.otherBridges
	isOwnHeartbeatLate := slices.ContainsFunc(bridges, func(b store.Bridge) bool {
		return b.Name == d.opts.BridgeName && b.HeartbeatAgeMillis > store.BridgeHeartbeatTimeout.Milliseconds()/2
	})
	d.registeredBridges = slices.DeleteFunc(bridges, func(b store.Bridge) bool { return b.Name == d.opts.BridgeName })
	d.otherBridges = slices.DeleteFunc(slices.Clone(d.registeredBridges), func(b store.Bridge) bool {
		wasRunning := slices.ContainsFunc(previous, func(p store.Bridge) bool { return p.Name == b.Name })
		if isOwnHeartbeatLate && wasRunning {
			return false // The database may accept no heartbeats at all, as when it is read-only.
		}
		return !b.IsAlive()
	})
	isSame := func(a, b store.Bridge) bool { return a.Name == b.Name && a.Address == b.Address }
	if slices.EqualFunc(previous, d.otherBridges, isSame) {
		return
	}

	d.generation++
	for _, a := range slices.Collect(maps.Values(d.remoteSessions)) {
		d.putRemoteSession(*a)
	}
}

// dropMissingSessions removes the changed sessions that are not stored. The caller holds d.mu.
func (d *Directory) dropMissingSessions(changes store.Changes, stored []store.Agent) {
	missing := sets.New[string]()
	for _, key := range changes.Keys {
		missing.Insert(store.SessionIDOfKey(key))
	}
	if changes.All {
		missing = sets.KeySet(d.remoteSessions).Union(sets.KeySet(d.localRows))
	}
	for _, a := range stored {
		missing.Delete(a.SessionID)
	}

	for id := range missing {
		d.deleteRemoteSession(id)
		delete(d.localRows, id)
		if d.localSessions[id] != nil {
			d.unwrittenSessions.Add(id)
		}
	}
}

// putStoredSessions records rows that were read, and returns the sessions that a user asked to disconnect. The caller
// holds d.mu.
func (d *Directory) putStoredSessions(stored []store.Agent) (disconnected []*localSession) {
	for _, a := range stored {
		if a.BridgeName != d.opts.BridgeName {
			d.putRemoteSession(a)
			continue
		}
		d.localRows[a.SessionID] = storedSession{a.HasAgentRow, a.Accounts}
		d.unwrittenSessions.Add(a.SessionID)
		if s := d.localSessions[a.SessionID]; s != nil && a.DisconnectRequested {
			disconnected = append(disconnected, s)
		}
	}
	return disconnected
}

// putRemoteSession adds or replaces a session of another bridge. The caller holds d.mu.
func (d *Directory) putRemoteSession(a store.Agent) {
	i := slices.IndexFunc(d.otherBridges, func(b store.Bridge) bool { return b.Name == a.BridgeName })
	a.BridgeDead = i < 0
	if !a.BridgeDead {
		a.BridgeName = d.otherBridges[i].Name // Sessions share the string.
		a.BridgeAddress = d.otherBridges[i].Address
	}
	if reflect.DeepEqual(d.remoteSessions[a.SessionID], &a) {
		return
	}

	d.deleteRemoteSession(a.SessionID)
	d.remoteSessions[a.SessionID] = &a
	if a.BridgeDead {
		return
	}
	d.generation++
	d.remoteCounts[a.BridgeName]++
	for _, account := range a.Accounts {
		sessions := append(slices.Clone(d.remoteByAccount[account]), &a)
		slices.SortFunc(sessions, func(a, b *store.Agent) int { return strings.Compare(a.SessionID, b.SessionID) })
		d.remoteByAccount[account] = sessions
		delete(d.lastServedAt, account)
		d.notifyWatchers(account)
	}
}

// deleteRemoteSession removes a session of another bridge, if it is known. The caller holds d.mu.
func (d *Directory) deleteRemoteSession(id string) {
	a := d.remoteSessions[id]
	delete(d.remoteSessions, id)
	if a == nil || a.BridgeDead {
		return
	}

	d.generation++
	d.remoteCounts[a.BridgeName]--
	if d.remoteCounts[a.BridgeName] == 0 {
		delete(d.remoteCounts, a.BridgeName)
	}
	for _, account := range a.Accounts {
		d.remoteByAccount[account] = slices.DeleteFunc(slices.Clone(d.remoteByAccount[account]),
			func(other *store.Agent) bool { return other == a })
		if len(d.remoteByAccount[account]) == 0 {
			delete(d.remoteByAccount, account)
			d.lastServedAt[account] = d.refreshedAt
		}
		d.notifyWatchers(account)
	}
}
