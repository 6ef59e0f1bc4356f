package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// renderRows returns the rows of manifests, as an agent renders them.
func renderRows(t testing.TB, account string, manifests ...string) map[cats.Key]store.ScannedRow {
	t.Helper()
	rows, renderer := map[cats.Key]store.ScannedRow{}, cats.NewInventory(account, cats.Options{})
	for _, manifest := range manifests {
		var object map[string]any
		must.NoError(t, json.Unmarshal([]byte(manifest), &object))
		changes, err := renderer.Put(object)
		must.NoError(t, err)
		for _, c := range changes {
			if c.Kind == cats.PutRow && slices.Contains(kinds[:], c.Key.Type) {
				id, err := c.Key.ID(account)
				must.NoError(t, err)
				hash := fnv.New64a()
				hash.Write(c.Body)
				rows[c.Key] = store.ScannedRow{CachingAgent: cats.AgentName(account, c.Key.Type, false),
					Hash: hash.Sum64(), RowBody: store.RowBody{ID: id, Body: c.Body, UpdatedAt: time.Now().UnixMilli()}}
			}
		}
	}
	return rows
}

func newTestAccount(t testing.TB, name string, manifests ...string) Account {
	t.Helper()
	var resources []Resource
	for key, row := range renderRows(t, name, manifests...) {
		r, _ := Decode(key, row.RowBody)
		resources = append(resources, r)
	}
	return NewAccount(name, resources)
}

// fakeCache stands in for the database and the cache writer in tests that need a fake clock.
type fakeCache struct {
	mu   sync.Mutex
	rows map[string]store.ScannedRow
	// bodyDelay is the time that reading one body takes.
	bodyDelay, writeAge time.Duration
	isDown              bool
	queries, bodiesRead int
	// beforeScan runs once, before the next read of bodies.
	beforeScan func()
}

// put replaces all rows of an account.
func (c *fakeCache) put(t testing.TB, account string, manifests ...string) {
	rows := renderRows(t, account, manifests...)
	c.with(func() {
		if c.rows == nil {
			c.rows = map[string]store.ScannedRow{}
		}
		for id, row := range c.rows {
			if strings.HasPrefix(row.CachingAgent, account+"/") {
				delete(c.rows, id)
			}
		}
		for _, row := range rows {
			c.rows[row.ID] = row
		}
	})
}

func (c *fakeCache) with(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *fakeCache) counts() (queries, bodiesRead int) {
	c.with(func() { queries, bodiesRead = c.queries, c.bodiesRead })
	return queries, bodiesRead
}

func (c *fakeCache) query(table string, matches func(store.ScannedRow) bool) (rows []store.ScannedRow, err error) {
	c.with(func() {
		if c.queries++; c.isDown {
			err = errors.New("the database is down")
			return
		}
		prefix := "kubernetes.v2:infrastructure:" + strings.TrimPrefix(table, "cats_v1_") + ":"
		for id, row := range c.rows {
			if strings.HasPrefix(id, prefix) && matches(row) {
				rows = append(rows, row)
			}
		}
	})
	return rows, err
}

func (c *fakeCache) queryAgents(table string, agents []string) ([]store.ScannedRow, error) {
	return c.query(table, func(row store.ScannedRow) bool { return slices.Contains(agents, row.CachingAgent) })
}

func (c *fakeCache) CachingAgents(_ context.Context, table string, _ bool) (agents []string, err error) {
	rows, err := c.query(table, func(store.ScannedRow) bool { return true })
	for _, row := range rows {
		agents = append(agents, row.CachingAgent)
	}
	return agents, err
}

func (c *fakeCache) AccountOfCachingAgent(_ context.Context, _, agent string, _ bool) (string, error) {
	account, _, _ := strings.Cut(agent, "/")
	return account, nil
}

func (c *fakeCache) RowDigests(_ context.Context, table string, agents []string) (map[string]store.Digest, error) {
	rows, err := c.queryAgents(table, agents)
	digests := map[string]store.Digest{}
	for _, row := range rows {
		d := digests[row.CachingAgent]
		digests[row.CachingAgent] = store.Digest{Count: d.Count + 1, XOR: d.XOR ^ row.Hash}
	}
	return digests, err
}

func (c *fakeCache) ScanRowHashes(_ context.Context, table string, agents []string, _ int,
	visit func(store.ScannedRow)) error {
	rows, err := c.queryAgents(table, agents)
	for _, row := range rows {
		row.Body = nil
		visit(row)
	}
	return err
}

func (c *fakeCache) ScanRows(_ context.Context, table string, ids []string, visit func(store.ScannedRow)) error {
	var before func()
	if c.with(func() { before, c.beforeScan = c.beforeScan, nil }); before != nil {
		before()
	}
	rows, err := c.query(table, func(row store.ScannedRow) bool { return slices.Contains(ids, row.ID) })
	time.Sleep(time.Duration(len(rows)) * c.bodyDelay)
	c.with(func() { c.bodiesRead += len(rows) })
	for _, row := range rows {
		visit(row)
	}
	return err
}

func (c *fakeCache) OldestWriteAge() time.Duration         { return c.writeAge }
func (c *fakeCache) CommittedTotals() (rows, links uint64) { return 0, 0 }
