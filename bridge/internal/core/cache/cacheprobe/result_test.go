package cacheprobe

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	statusInterval = 8251 * time.Millisecond
	// detectionTimeout leaves ten seconds of a minute for the other bridges to learn of a problem.
	detectionTimeout = 50 * time.Second
	otherDatabaseLag = 1000 * time.Hour
)

// fakeStore keeps every version of a marker.
type fakeStore struct {
	mu        sync.Mutex
	ids       []string
	writtenAt []time.Time
}

func (*fakeStore) Dialect() cats.Dialect                         { return cats.MySQL }
func (*fakeStore) EnsureTables(context.Context, ...string) error { return nil }

func (*fakeStore) ExistingTables(context.Context, []string) (map[string]bool, error) {
	return map[string]bool{}, nil
}

func (s *fakeStore) PutMarker(_ context.Context, _ string, marker store.Row) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ids = append(s.ids, marker.ID)
	s.writtenAt = append(s.writtenAt, time.Now())
	return nil
}

func (s *fakeStore) readAt(t time.Time) (id string, sequence int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, writtenAt := range s.writtenAt {
		if !writtenAt.After(t) {
			id = s.ids[i]
			sequence++
		}
	}
	return id, sequence
}

// fault is the condition of a fake Clouddriver's database.
type fault struct {
	lag                                  time.Duration
	isStalled, isFailing, isTableMissing bool
	namespace                            string
}

// fakePlugin reports as a plugin does: each status call has the result of the previous call's probe.
type fakePlugin struct {
	prober  *Prober
	store   *fakeStore
	isOlder bool
	report  *clouddriverv1.GetStatusRequest
	readAt  time.Time
	result  Result
}

func startFakePlugin(t *testing.T, isPolling bool) *fakePlugin {
	s := &fakeStore{}
	p := New(Options{Store: s, IsPolling: isPolling})
	go func() { _ = p.Run(t.Context()) }()
	return &fakePlugin{prober: p, store: s,
		report: &clouddriverv1.GetStatusRequest{CacheReads: &clouddriverv1.CacheReads{}}}
}

// run makes status calls for at most the duration, and counts the resulting states.
func (p *fakePlugin) run(duration time.Duration, f fault) map[State]int {
	states := map[State]int{}
	start := time.Now()
	for range duration / statusInterval {
		time.Sleep(statusInterval)
		synctest.Wait()
		p.sendReport()
		states[p.result.State]++

		if f.isStalled {
			f.lag = time.Since(start)
		}
		if probe := p.prober.Probe(); probe != nil {
			p.lookUp(probe, f)
		}
	}
	return states
}

func (p *fakePlugin) sendReport() {
	report := proto.CloneOf(p.report)
	if p.isOlder {
		report.CacheReads = nil
	} else if !p.readAt.IsZero() {
		report.CacheReads.MarkersAgeMs = new(time.Since(p.readAt).Milliseconds())
	}
	p.result = p.prober.Evaluate(p.result, report)
}

func (p *fakePlugin) lookUp(probe *clouddriverv1.CacheProbe, f fault) {
	reads := p.report.GetCacheReads()
	reads.TableNamespace = f.namespace
	reads.TableMissing = f.isTableMissing
	if f.isFailing || f.isTableMissing {
		reads.UnansweredLookups++
		return
	}

	reads.UnansweredLookups = 0
	id, sequence := p.store.readAt(time.Now().Add(-f.lag))
	if p.isOlder || !probe.GetReadMarkers() {
		p.report.CacheProbeResult = &clouddriverv1.CacheProbeResult{ProbeId: probe.GetId(),
			Found: id == probe.GetRowId()}
		return
	}
	p.readAt = time.Now()
	reads.Markers = map[string]int64{"another bridge": 1 << 40}
	if sequence > 0 {
		reads.Markers[p.prober.markerName] = sequence
	}
}

func (p *fakePlugin) expectAfter(t *testing.T, duration time.Duration, f fault, want State) {
	t.Helper()
	if p.run(duration, f); p.result.State != want {
		t.Fatalf("after %s with %+v: got the state %d, want %d", duration, f, p.result.State, want)
	}
}

func (p *fakePlugin) expectNoFailure(t *testing.T, duration time.Duration, f fault) {
	t.Helper()
	for state := range p.run(duration, f) {
		if state.IsFailure() {
			t.Fatalf("within %s with %+v: got the state %d", duration, f, state)
		}
	}
}

func TestEvaluate_FailsWithinAMinuteAndUntilASuccess(t *testing.T) {
	for f, want := range map[fault]State{
		{isFailing: true}:                          Unreadable,
		{isTableMissing: true}:                     Missing,
		{isTableMissing: true, namespace: "blue"}:  OtherNamespace,
		{lag: otherDatabaseLag}:                    Missing,
		{lag: otherDatabaseLag, namespace: "blue"}: OtherNamespace,
		{lag: 30 * time.Second}:                    Outdated,
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startFakePlugin(t, false)
			for range 10 { // Each round starts at another point between two writes.
				p.expectAfter(t, time.Minute, fault{}, Readable)
				p.expectAfter(t, detectionTimeout, f, want)
				if states := p.run(time.Hour, f); len(states) != 1 {
					t.Fatalf("%+v: got the states %v", f, states)
				}
			}
		})
	}
}

func TestEvaluate_DetectsStalledReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startFakePlugin(t, false)
		for range 20 {
			p.expectAfter(t, time.Minute, fault{}, Readable)
			p.expectAfter(t, detectionTimeout, fault{isStalled: true}, Outdated)
		}
	})
}

func TestEvaluate_ToleratesShortFaults(t *testing.T) {
	for _, isOlder := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := startFakePlugin(t, false)
			p.isOlder = isOlder
			for range 20 {
				p.expectNoFailure(t, 5*time.Minute, fault{lag: 15 * time.Second})
				p.expectNoFailure(t, 25*time.Second, fault{isFailing: true})
				p.expectNoFailure(t, time.Minute, fault{})
				p.expectNoFailure(t, 17*time.Second, fault{lag: otherDatabaseLag}) // The table was emptied.
				p.expectNoFailure(t, time.Minute, fault{})
				time.Sleep(45 * time.Second) // The plugin is disconnected.
			}
		})
	}
}

func TestEvaluate_PollingModeNeedsOnlyAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startFakePlugin(t, true)
		p.expectAfter(t, time.Minute, fault{}, Readable)
		p.expectAfter(t, detectionTimeout, fault{isFailing: true}, Unreadable)
		p.expectAfter(t, time.Minute, fault{}, Readable)
		if _, writes := p.store.readAt(time.Now()); writes > 0 {
			t.Errorf("the bridge wrote %d markers", writes)
		}
	})
}

func TestEvaluate_RestartKeepsAFailureButNoSuccess(t *testing.T) {
	p := New(Options{})
	for before, want := range map[State]State{Readable: Unknown, Missing: Missing} {
		for _, isStarting := range []bool{true, false} {
			report := &clouddriverv1.GetStatusRequest{CacheReads: &clouddriverv1.CacheReads{Starting: isStarting}}
			if got := p.Evaluate(Result{State: before}, report); got.State != want {
				t.Errorf("after the state %d: got %+v, want %d", before, got, want)
			}
		}
	}
}

func TestWriteError_LastsFromRepeatedFailuresToASuccess(t *testing.T) {
	p := New(Options{})
	for range maxWriteFailures + 1 {
		p.recordWrite(nil, store.ErrNoTable) // Clouddriver is starting for the first time.
		if err := p.WriteError(); err != nil {
			t.Fatalf("got %v too early", err)
		}
		p.recordWrite(nil, errors.New("unknown column"))
	}
	if p.WriteError() == nil {
		t.Error("the failures are not reported")
	}
	if p.recordWrite(nil, nil); p.WriteError() != nil {
		t.Error("the failures outlast a success")
	}
}
