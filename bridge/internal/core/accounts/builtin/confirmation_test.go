package builtin

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// fakeReplica renews its report continuously, unless it had been silent for some time when the test began.
type fakeReplica struct {
	host      string
	owner     Owner
	silentFor time.Duration
	resumesIn time.Duration
}

func newFakeIndex(t *testing.T, replicas ...fakeReplica) (index *Index, queries *int) {
	start := time.Now()
	queries = new(int)
	query := func(context.Context, bool) ([]store.BuiltInReplica, error) {
		*queries++
		var rows []store.BuiltInReplica
		for _, r := range replicas {
			accounts := []Account{{Name: "prod", Provider: kubernetes, Owner: r.owner}}
			text, err := Report{Host: r.host, Accounts: accounts}.encode()
			must.NoError(t, err)
			row := store.BuiltInReplica{Digest: text, AccountsJSON: text, ReportedAt: time.Now(), ReadAt: time.Now()}
			hasResumed := r.resumesIn > 0 && time.Since(start) >= r.resumesIn
			if r.silentFor > 0 && !hasResumed {
				row.ReportedAt = start.Add(-r.silentFor)
			}
			rows = append(rows, row)
		}
		return rows, nil
	}
	return &Index{replicas: newReplicaReader(query)}, queries
}

func TestWaitForOwner_NeedsEveryRunningReplica(t *testing.T) {
	confirming := fakeReplica{host: "a", owner: OwnerAgent}
	for name, c := range map[string]struct {
		replicas []fakeReplica
		want     error
		message  string
	}{
		"all confirm":  {replicas: []fakeReplica{confirming, {host: "b", owner: OwnerAgent}}},
		"replaced pod": {replicas: []fakeReplica{confirming, {host: "b", silentFor: time.Second}}},
		"upgraded pod": {replicas: []fakeReplica{confirming, {silentFor: 2 * time.Minute}}},
		"no report":    {want: ErrCannotConfirm},
		"old plugin":   {replicas: []fakeReplica{confirming, {silentFor: time.Minute}}, want: ErrCannotConfirm},
		"not reloaded": {replicas: []fakeReplica{confirming, {host: "b", owner: OwnerBuiltIn}},
			want: context.DeadlineExceeded, message: `"prod": replica "b" still uses the built-in account`},
		"not loaded": {replicas: []fakeReplica{{host: "b"}}, want: context.DeadlineExceeded, message: "has not loaded"},
		"just stopped": {replicas: []fakeReplica{{host: "a", owner: OwnerAgent, silentFor: time.Millisecond}},
			want: context.DeadlineExceeded, message: `replica "a" last reported`},
		"after a database outage": {
			replicas: []fakeReplica{
				{host: "a", owner: OwnerAgent, silentFor: time.Minute, resumesIn: 10 * time.Second},
				{host: "b", owner: OwnerBuiltIn, silentFor: time.Minute, resumesIn: 12 * time.Second},
			},
			want: context.DeadlineExceeded, message: `replica "b"`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				index, _ := newFakeIndex(t, c.replicas...)
				err := index.WaitForOwner(must.Context(t, 35*time.Second), "prod", OwnerAgent)
				if !errors.Is(err, c.want) {
					t.Fatalf("got %v, want %v", err, c.want)
				}
				if err != nil && !strings.Contains(err.Error(), c.message) {
					t.Errorf("got %v, want %q", err, c.message)
				}
			})
		})
	}
}

func TestWaitForOwner_SharesQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		index, queries := newFakeIndex(t, fakeReplica{host: "a"})
		ctx := must.Context(t, 100*confirmationPollInterval)
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() { _ = index.WaitForOwner(ctx, "prod", OwnerAgent) })
		}
		callers.Wait()
		if *queries > 210 {
			t.Errorf("got %d queries, want one for each caller and one for each interval", *queries)
		}
	})
}
