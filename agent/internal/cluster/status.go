package cluster

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Status is the user-visible state of an account.
type Status struct {
	Account string
	Server  string
	// Version is the API server's version, or "" if the server was never reached.
	Version string
	// Problem is a message for users, or "" if the account is healthy. It excludes the problem passed to
	// SetConfigProblem.
	Problem string
	// CredentialsRejected is set if the API server rejects the credentials. Problem has the details.
	CredentialsRejected bool
	Kinds               []KindStatus
	// ListFailures holds the kinds and namespaces that cannot be listed or watched.
	ListFailures []*linkv1.ListFailure
}

// KindStatus is the state of one kind's watch.
type KindStatus struct {
	Kind cats.Type
	// State is one of: listing, live (listed and being watched), waiting (for a retry), resting (on standby),
	// forbidden, gone (no longer served), or unknown (not watched; Error has the reason).
	State string
	Since time.Time
	// ListedCount is the number of resources in the last complete list.
	ListedCount int
	// Relists counts the lists after the first. Resumes counts the watches that continued from the previous resource
	// version.
	Relists, Resumes int
	// UndecodableCount counts the resources that could not be decoded.
	UndecodableCount int
	// Error is the last failure. It is cleared when State becomes live.
	Error string
	// DeniedNamespaces lists the namespaces that are skipped because access is forbidden.
	DeniedNamespaces []string
}

// kindState tracks the status of one kind.
type kindState struct {
	mu        sync.Mutex
	status    KindStatus
	wasListed bool
	// lastSyncedListWatcher is the listWatcher with which the kind last synced. probeFailedAt is when a list probe last
	// failed.
	lastSyncedListWatcher *listWatcher
	probeFailedAt         time.Time
	// probeMapping and probeNamespaces describe the lists of the watch that last synced or was forbidden, so that a
	// probe can repeat them.
	probeMapping    *meta.RESTMapping
	probeNamespaces []string
	// listDuration is how long the API server took for the last list.
	listDuration time.Duration
	// progress tracks how up to date the sink is for this kind. It has its own lock and is not guarded by mu.
	progress syncProgress
}

func newKindState(t cats.Type) *kindState {
	return &kindState{
		status:   KindStatus{Kind: t, State: "listing", Since: time.Now()},
		progress: syncProgress{relistRequests: make(chan struct{}, 1)},
	}
}

func (s *kindState) setStateLocked(state, problem string) {
	if s.status.State != state {
		s.status.State, s.status.Since = state, time.Now()
	}
	s.status.Error = problem
}

func (s *kindState) markListing() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wasListed {
		s.status.Relists++
	}
	s.wasListed = true
	s.setStateLocked("listing", s.status.Error)
}

func (s *kindState) recordList(objects int, denied []string, duration time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.ListedCount, s.status.DeniedNamespaces, s.listDuration = objects, denied, duration
}

func (s *kindState) markSynced() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setStateLocked("live", "")
}

// markRecovered changes the state from waiting back to live. It is called when a failed watch works again.
func (s *kindState) markRecovered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.State == "waiting" {
		s.setStateLocked("live", "")
	}
}

func (s *kindState) setLastSyncedListWatcher(src *listWatcher) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastSyncedListWatcher = src
}

func (s *kindState) setProbeTarget(mapping *meta.RESTMapping, namespaces []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probeMapping, s.probeNamespaces = mapping, namespaces
}

func (s *kindState) hasEverSynced() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastSyncedListWatcher != nil
}

func (s *kindState) recordResume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Resumes++
}

func (s *kindState) markRelisting(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setStateLocked("listing", reason)
}

func (s *kindState) setState(state string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	problem := ""
	if err != nil {
		problem = err.Error()
	}
	s.setStateLocked(state, problem)
}

// recordSkipped counts a resource that could not be decoded, and reports whether it is the first such resource of this
// kind.
func (s *kindState) recordSkipped(err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.UndecodableCount++
	s.status.Error = err.Error()
	return s.status.UndecodableCount == 1
}

func (s *kindState) snapshot() KindStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (c *Cluster) allStates() []*kindState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.kindStates))
}

// Status returns the account's current state.
func (c *Cluster) Status() Status {
	f := c.infoCollector.snapshot()
	s := Status{Account: c.account.Name, Server: c.connection.server, Version: f.GetServerVersion(),
		ListFailures: f.GetListFailures()}
	s.Problem, s.CredentialsRejected = c.infoCollector.clusterProblem()
	for _, k := range c.allStates() {
		s.Kinds = append(s.Kinds, k.snapshot())
	}
	slices.SortFunc(s.Kinds, func(a, b KindStatus) int { return strings.Compare(string(a.Kind), string(b.Kind)) })
	return s
}
