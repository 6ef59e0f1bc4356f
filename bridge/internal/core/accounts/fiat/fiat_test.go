package fiat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeRegistry is a list of accounts that the test controls.
type fakeRegistry struct {
	mu       sync.Mutex
	all      []accounts.Account
	complete bool
	changed  chan struct{}
}

func (r *fakeRegistry) List() ([]accounts.Account, string, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.all, "", r.complete
}

func (r *fakeRegistry) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// set replaces the accounts, and returns after every Syncer has reacted.
func (r *fakeRegistry) set(complete bool, declared ...*linkv1.Account) {
	defer synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all, r.complete = make([]accounts.Account, 0, len(declared)), complete
	for _, d := range declared {
		r.all = append(r.all, accounts.Account{Declaration: d})
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

// fakeBehavior is how the fake Fiat and the fake database respond.
type fakeBehavior struct {
	// syncDuration is the time until Fiat responds. A zero status means 200.
	syncDuration time.Duration
	status       int
	// dialErr fails connections to Fiat, and databaseErr fails the list of bridges.
	dialErr, databaseErr error
}

// fixture runs the Syncers of one or more bridges with a fake Fiat, in a synctest bubble.
type fixture struct {
	fakeRegistry

	t         *testing.T
	startedAt time.Time
	stop      map[string]func()
	// outdatedPlugins belongs to the youngest bridge.
	outdatedPlugins chan struct{}

	stateMu   sync.Mutex
	behavior  fakeBehavior
	stoppedAt map[string]time.Time
	// syncs has the bridge and the start time of each sync, such as "a 5s".
	syncs       []string
	failedDials int
	log         strings.Builder
}

// runFixture starts the named bridges, of which the first is the oldest, with the account "initial", and calls test.
func runFixture(t *testing.T, bridges []string, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, startedAt: time.Now(), stop: map[string]func(){}, stoppedAt: map[string]time.Time{}}
		f.changed = make(chan struct{})
		for _, name := range bridges {
			f.outdatedPlugins = make(chan struct{})
			s := New(Options{URL: "http://fiat.invalid/", BridgeName: name, Accounts: &f.fakeRegistry,
				MayReplaceBuiltIn: func(name string) bool { return name == replacementAccount },
				OutdatedPlugins:   f.outdatedPlugins,
				ListBridges:       func(context.Context) ([]store.Bridge, error) { return f.listBridges(bridges) },
				Log:               slog.New(slog.NewTextHandler(f, nil))})
			s.client.Transport = fakeFiat{f, name}
			ctx, cancel := context.WithCancel(t.Context())
			f.stop[name] = cancel
			go func() {
				if err := s.Run(ctx); err != nil {
					t.Error(err)
				}
			}()
		}
		f.set(false, newAccount("incomplete"))
		f.set(true, newAccount("initial"))
		// The previous process may have stopped before it synced its last change.
		f.expectSyncs(bridges[0]+" 5s", bridges[0]+" 1m0s")
		f.log.Reset()
		test(t, f)
	})
}

func (f *fixture) Write(line []byte) (int, error) {
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	return f.log.Write(line)
}

func (f *fixture) listBridges(names []string) ([]store.Bridge, error) {
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	var list []store.Bridge
	for i, name := range slices.Backward(names) {
		b := store.Bridge{Name: name, StartedAt: int64(i)}
		if at, stopped := f.stoppedAt[name]; stopped {
			b.HeartbeatAgeMillis = time.Since(at).Milliseconds()
		}
		list = append(list, b)
	}
	return list, f.behavior.databaseErr
}

func (f *fixture) setBehavior(b fakeBehavior) {
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	f.behavior = b
}

func (f *fixture) stopBridge(name string) {
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	f.stoppedAt[name] = time.Now()
	f.stop[name]()
}

// finish lets a day pass. It returns the syncs since the last call, and restarts their clock.
func (f *fixture) finish() []string {
	time.Sleep(24 * time.Hour)
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	syncs := f.syncs
	f.syncs, f.startedAt = nil, time.Now()
	return syncs
}

func (f *fixture) expectSyncs(want ...string) {
	f.t.Helper()
	if got := f.finish(); !slices.Equal(got, want) {
		f.t.Errorf("got %d syncs, starting with %q; want %q", len(got), got[:min(len(got), 6)], want)
	}
}

func (f *fixture) expectLogCount(text string, want int) {
	f.t.Helper()
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	if got := strings.Count(f.log.String(), text); got != want {
		f.t.Errorf("the log has %q %d times, want %d", text, got, want)
	}
}

// fakeFiat is one bridge's connection to a fake Fiat.
type fakeFiat struct {
	*fixture

	bridge string
}

func (f fakeFiat) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPost || r.URL.Path != "/roles/sync" {
		f.t.Errorf("unexpected request to Fiat: %s %s", r.Method, r.URL)
	}
	f.stateMu.Lock()
	behavior := f.behavior
	if behavior.dialErr != nil {
		f.failedDials++
		f.stateMu.Unlock()
		return nil, &net.OpError{Op: "dial", Err: behavior.dialErr}
	}
	f.syncs = append(f.syncs, fmt.Sprint(f.bridge, " ", time.Since(f.startedAt)))
	f.stateMu.Unlock()
	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-time.After(behavior.syncDuration):
	}
	status := cmp.Or(behavior.status, http.StatusOK)
	return &http.Response{StatusCode: status, Status: http.StatusText(status),
		Body: io.NopCloser(strings.NewReader("1"))}, nil
}

func newAccount(name string, readers ...string) *linkv1.Account {
	a := &linkv1.Account{Name: name}
	if len(readers) > 0 {
		a.Permissions = map[string]*linkv1.Roles{"READ": {Roles: readers}}
	}
	return a
}

// The second sync is for a Clouddriver that had not loaded the change at the time of the first.
func TestSyncer_SyncsVisibleChangesTwice(t *testing.T) {
	runFixture(t, []string{"a"}, func(_ *testing.T, f *fixture) {
		f.expectSyncs()
		f.set(true, newAccount("initial"), newAccount("added"))
		f.expectSyncs("a 5s", "a 1m0s")
		f.set(true, newAccount("initial"), newAccount("added", "ops"))
		f.expectSyncs("a 5s", "a 1m0s")
		restricted := newAccount("initial")
		restricted.RequiredGroupMembership = []string{"ops"}
		for _, changed := range []*linkv1.Account{
			restricted, newAccount("initial"), newAccount("initial", "dev"), newAccount("initial", "ops"),
			newAccount("initial"),
		} {
			f.set(true, changed, newAccount("added", "ops"))
			f.expectSyncs("a 5s", "a 1m0s")
		}
		invisible := newAccount("initial")
		invisible.Kinds = []string{"pod"}
		f.set(true, invisible, newAccount("added", "ops"))
		f.expectSyncs()
		f.set(true, newAccount("initial"))
		f.expectSyncs("a 5s", "a 1m0s")
	})
}

func TestSyncer_SyncsForOutdatedPluginOnAnyBridge(t *testing.T) {
	runFixture(t, []string{"a", "b"}, func(_ *testing.T, f *fixture) {
		f.outdatedPlugins <- struct{}{}
		f.expectSyncs("b 5s", "b 1m0s")
		f.set(true, newAccount("added"))
		f.expectSyncs("a 5s", "a 1m0s")
	})
}

func TestSyncer_SyncsChangeThatArrivesDuringSync(t *testing.T) {
	runFixture(t, []string{"a"}, func(_ *testing.T, f *fixture) {
		f.setBehavior(fakeBehavior{syncDuration: 10 * time.Second})
		f.set(true, newAccount("one"))
		time.Sleep(7 * time.Second)
		f.set(true, newAccount("two"))
		f.expectSyncs("a 5s", "a 45s", "a 1m25s")
	})
}

func TestSyncer_LimitsSyncsOfOneChange(t *testing.T) {
	for name, c := range map[string]struct {
		fakeBehavior

		want []string
	}{
		"slow sync":   {fakeBehavior{syncDuration: 2 * time.Minute}, []string{"a 5s", "a 4m5s"}},
		"slower sync": {fakeBehavior{syncDuration: 6 * time.Minute}, []string{"a 5s"}},
		"no response": {fakeBehavior{syncDuration: time.Hour}, []string{"a 5s"}},
		"proxy timeout": {fakeBehavior{syncDuration: 15 * time.Second, status: http.StatusGatewayTimeout},
			[]string{"a 5s", "a 50s", "a 2m5s"}},
		// Fiat responds with 503 after a complete sync if no user has logged in yet.
		"no users": {fakeBehavior{status: http.StatusServiceUnavailable}, []string{"a 5s", "a 35s", "a 1m35s"}},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, []string{"a", "b", "c"}, func(_ *testing.T, f *fixture) {
				f.setBehavior(c.fakeBehavior)
				f.set(true, newAccount("one"))
				f.expectSyncs(c.want...)
			})
		})
	}
}

func TestSyncer_LimitsSyncsWhileAccountsKeepChanging(t *testing.T) {
	for name, c := range map[string]struct {
		fakeBehavior

		wantSyncs int
	}{
		"fast sync":     {fakeBehavior{}, 122},
		"slow sync":     {fakeBehavior{syncDuration: 5 * time.Minute}, 7},
		"proxy timeout": {fakeBehavior{syncDuration: 15 * time.Second, status: http.StatusGatewayTimeout}, 11},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, []string{"a", "b"}, func(t *testing.T, f *fixture) {
				f.setBehavior(c.fakeBehavior)
				for i := range 900 {
					f.set(true, newAccount(fmt.Sprint(i)))
					time.Sleep(4 * time.Second)
				}
				if got := f.finish(); len(got) != c.wantSyncs {
					t.Errorf("an hour of changes caused %d syncs, want %d", len(got), c.wantSyncs)
				}
			})
		})
	}
}

func TestSyncer_RetriesUntilFiatIsReachable(t *testing.T) {
	for name, outage := range map[string]fakeBehavior{
		"Fiat is down":         {dialErr: syscall.ECONNREFUSED},
		"the database is down": {databaseErr: errors.New("connection refused")},
	} {
		t.Run(name, func(t *testing.T) {
			runFixture(t, []string{"a"}, func(_ *testing.T, f *fixture) {
				f.setBehavior(outage)
				f.set(true, newAccount("one"))
				time.Sleep(3 * time.Minute)
				f.setBehavior(fakeBehavior{})
				f.expectSyncs("a 3m5s")
				f.expectLogCount("level=WARN", 1)

				// After a long outage, Fiat's periodic sync has read the change.
				f.setBehavior(outage)
				f.set(true, newAccount("two"))
				time.Sleep(11 * time.Minute)
				f.setBehavior(fakeBehavior{})
				f.expectSyncs()
				f.expectLogCount("giving up", 1)
			})
		})
	}
}

// Installations configure a Fiat URL even if Fiat is not deployed.
func TestSyncer_LogsOnceIfFiatIsNotDeployed(t *testing.T) {
	runFixture(t, []string{"a"}, func(t *testing.T, f *fixture) {
		f.setBehavior(fakeBehavior{dialErr: &net.DNSError{Err: "no such host", IsNotFound: true}})
		for _, name := range []string{"one", "two"} {
			f.set(true, newAccount(name))
			f.expectSyncs()
		}
		if f.failedDials != maxDNSLookupAttempts+1 {
			t.Errorf("%d lookups, want %d", f.failedDials, maxDNSLookupAttempts+1)
		}
		f.setBehavior(fakeBehavior{})
		f.set(true, newAccount("three"))
		f.expectSyncs("a 5s", "a 1m0s")
		f.expectLogCount("Fiat not found", 1)
		f.expectLogCount("level=WARN", 0)
	})
}

func TestSyncer_TakesOverFromStoppedBridge(t *testing.T) {
	for stopAfter, want := range map[time.Duration][]string{
		time.Second:      {"b 35s", "b 1m5s"},
		59 * time.Second: {"a 5s", "b 1m35s"},
		5 * time.Minute:  {"a 5s", "a 1m0s"},
	} {
		t.Run(stopAfter.String(), func(t *testing.T) {
			runFixture(t, []string{"a", "b", "c"}, func(_ *testing.T, f *fixture) {
				f.set(true, newAccount("one"))
				time.Sleep(stopAfter)
				f.stopBridge("a")
				f.expectSyncs(want...)
			})
		})
	}
}
