package cachecheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// fakeApplicationTable has the application hashes of each account, and counts the accounts that are read.
type fakeApplicationTable struct {
	Cache

	hashes map[string][]uint64
	reads  int
	err    error
}

func (f *fakeApplicationTable) digest(account string) *link.Rows {
	digest := &link.Rows{}
	for _, hash := range f.hashes[account] {
		digest.Count++
		digest.Xor ^= hash
	}
	return digest
}

func (f *fakeApplicationTable) Digests(_ context.Context, accounts []string,
	_ cats.Type) (map[string]store.Digest, error) {
	found := map[string]store.Digest{}
	for _, account := range accounts {
		found[account] = store.Digest{Count: f.digest(account).Count, XOR: f.digest(account).Xor}
		f.reads++
	}
	return found, f.err
}

func (f *fakeApplicationTable) Entries(_ context.Context, account string,
	_ *linkv1.Group) (entries []*linkv1.Entry, err error) {
	f.reads++
	for _, hash := range f.hashes[account] {
		entries = append(entries, &linkv1.Entry{Hash: hash})
	}
	return entries, nil
}

func TestApplicationSampler_FindsChangesWithFewReads(t *testing.T) {
	const accounts, variants, commonApplication = 1000, 10, 1 << 20
	table := &fakeApplicationTable{hashes: map[string][]uint64{}}
	compared := map[string]*link.Rows{}
	repair := func(count int) {
		for i := range count {
			account := fmt.Sprint(i)
			table.hashes[account] = []uint64{commonApplication, 1 << (i % variants)}
			compared[account] = table.digest(account)
		}
	}
	evict := func(application uint64) {
		for account, hashes := range table.hashes {
			table.hashes[account] = slices.DeleteFunc(hashes, func(hash uint64) bool { return hash == application })
		}
	}
	sampler := &applicationSampler{cache: table, mayBePolled: func(account string) bool { return account == "0" }}
	countChanged := func(due ...string) int {
		changed, err := sampler.findChanged(t.Context(), compared, due)
		must.NoError(t, err)
		sampler.listApplications(t.Context())
		return len(changed)
	}

	for name, c := range map[string]struct {
		change func()
		want   int
	}{
		"an application is evicted": {func() { evict(2) }, accounts / variants},
		"all other accounts were already repaired": {func() {
			evict(commonApplication)
			repair(accounts - 1)
		}, 1},
		"a poll overwrites an account":             {func() { table.hashes["0"][0]++ }, 1},
		"an account that is due has lost its rows": {func() { delete(table.hashes, "1") }, 1},
	} {
		repair(accounts)
		countChanged()
		table.reads = 0
		if got := countChanged(); got != 0 || table.reads > variants+1 {
			t.Fatalf("an idle check found %d changes with %d reads", got, table.reads)
		}
		c.change()
		if got := countChanged("1"); got != c.want {
			t.Errorf("%s: found %d changed accounts, want %d", name, got, c.want)
		}
	}
}

func TestApplicationSampler_ReportsFailedRead(t *testing.T) {
	sampler := &applicationSampler{cache: &fakeApplicationTable{err: io.EOF},
		mayBePolled: func(string) bool { return false }}
	if _, err := sampler.findChanged(t.Context(), map[string]*link.Rows{"a": {}}, nil); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the error of the read", err)
	}
}
