package cluster

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/proto/cats"
)

// Status is what a person may know of an account.
type Status struct {
	Account string
	Server  string
	// Version of the API server, "" when it was never reached.
	Version string
	// Problem in words for a person, "" when the account works. What was told by Trouble is not in it.
	Problem string
	// Refused: the API server refuses the credentials, which is a part of Problem.
	Refused bool
	// Reached is when the API server last answered.
	Reached time.Time
	Kinds   []KindStatus
}

// KindStatus is the state of one kind's watch.
type KindStatus struct {
	Kind cats.Type
	// State is listing, live, waiting (to try again), resting, forbidden, gone, or unknown (to the API server).
	State string
	Since time.Time
	// Listed is how many objects the last complete listing had.
	Listed int
	// Relists counts listings after the first one, Resumes watches that went on where the one before ended.
	Relists, Resumes int
	// Skipped counts objects that could not be read.
	Skipped int
	// Error is the last failure, "" while the kind is live.
	Error string
	// DeniedNamespaces are left out of the kind, because they are forbidden.
	DeniedNamespaces []string
}

// kindState collects the status of a kind.
type kindState struct {
	mu           sync.Mutex
	status       KindStatus
	listedBefore bool
	// source is how the kind was followed when it was live last; refused is when it could not be listed.
	liveSource   *source
	listDeniedAt time.Time
	// wanted is how it was asked for in vain.
	deniedSource *source
	// took is how long the API server took for the last listing.
	listDuration time.Duration
	// progress has a lock of its own.
	progress progress
}

func newKindState(t cats.Type) *kindState {
	return &kindState{
		status:   KindStatus{Kind: t, State: "listing", Since: time.Now()},
		progress: progress{relistRequests: make(chan struct{}, 1)},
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
	if s.listedBefore {
		s.status.Relists++
	}
	s.listedBefore = true
	s.setStateLocked("listing", s.status.Error)
}

func (s *kindState) recordList(objects int, denied []string, duration time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Listed, s.status.DeniedNamespaces, s.listDuration = objects, denied, duration
}

func (s *kindState) markLive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setStateLocked("live", "")
}

// recovered tells that a watch goes on after it could not for a while: it has brought something, if only a bookmark,
// which comes each minute.
func (s *kindState) markRecovered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.State == "waiting" {
		s.setStateLocked("live", "")
	}
}

func (s *kindState) setLiveSource(src *source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.liveSource = src
}

func (s *kindState) setDeniedSource(src *source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deniedSource = src
}

func (s *kindState) wasLive() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.liveSource != nil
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

// skipped counts an object that was left out; true: it is the first one.
func (s *kindState) recordSkipped(err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Skipped++
	s.status.Error = err.Error()
	return s.status.Skipped == 1
}

func (s *kindState) snapshot() KindStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// reach knows whether the API server answers.
type reachability struct {
	mu sync.Mutex
	// last answer; failures since then.
	lastResponseAt time.Time
	failures       int
	problem        string
	// changed is called, without the lock, when problem did.
	onChange func()
}

// problemAfter failures without an answer in between: one watch that breaks is no problem.
const unreachableThreshold = 2

func (r *reachability) recordSuccess() { r.record(nil) }

// failed notes that there was no answer. That somebody is not let in is one.
func (r *reachability) recordFailure(err error) {
	if !apierrors.IsUnauthorized(err) {
		r.record(err)
	}
}

func (r *reachability) record(err error) {
	r.mu.Lock()
	before := r.problem
	if err == nil {
		r.lastResponseAt, r.failures, r.problem = time.Now(), 0, ""
	} else {
		r.failures++
		if r.failures >= unreachableThreshold || r.lastResponseAt.IsZero() {
			r.problem = err.Error()
		}
	}
	changed := r.problem != before
	r.mu.Unlock()
	if changed && r.onChange != nil {
		r.onChange()
	}
}

func (r *reachability) get() (last time.Time, problem string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastResponseAt, r.problem
}

func (c *Cluster) allStates() []*kindState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.states))
}

// Status returns the account's present state.
func (c *Cluster) Status() Status {
	last, _ := c.reachability.get()
	f := c.facts.snapshot()
	s := Status{Account: c.account.Name, Server: c.connection.server, Version: f.GetServerVersion(), Reached: last}
	s.Problem, s.Refused = c.facts.clusterProblem()
	for _, k := range c.allStates() {
		s.Kinds = append(s.Kinds, k.snapshot())
	}
	slices.SortFunc(s.Kinds, func(a, b KindStatus) int { return strings.Compare(string(a.Kind), string(b.Kind)) })
	return s
}
