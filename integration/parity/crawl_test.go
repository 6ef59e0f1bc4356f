package parity

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// view is one address of Clouddriver's REST API. ACCOUNT in its path is an account's name; without it the view is of
// all accounts.
type view struct {
	class string // the address without names, as README.md lists it
	path  string
	app   string
	pair  int // whose accounts are named; a view of all accounts compares all pairs
}

func (v view) isShared() bool { return !strings.Contains(v.path, accountPlaceholder) }

// count is what came of a class of views: how many were compared, of these had content, and differed.
type viewCounts struct{ compared, withContent, different int }

// crawl compares views, and those that they lead to.
type crawler struct {
	*suite
	shards, shard uint32 // one of so many views is compared, and which one

	mu          sync.Mutex      // of what is below
	seen        map[string]bool // by pair and path
	queue       []view
	counts      map[string]*viewCounts
	differences map[string]string // by path
}

func (s *suite) crawl(t *testing.T, shards, shard uint32) *crawler {
	t.Helper()
	c := &crawler{suite: s, shards: shards, shard: shard, seen: map[string]bool{}, counts: map[string]*viewCounts{},
		differences: map[string]string{}}
	roots, err := s.rootViews(t.Context())
	must.NoError(t, err)
	c.add(roots...)
	must.NoError(t, c.run(t.Context()))
	return c
}

// crawled compares the views of the cluster as it is, or one of so many. They agree.
func (s *suite) compareViews(t *testing.T, shards, shard uint32) map[string]*viewCounts {
	t.Helper()
	c := s.crawl(t, shards, shard)
	c.reportDifferences(t, 20)
	return c.counts
}

// tell fails the test for views that differ, and shows so many of them.
func (c *crawler) reportDifferences(t *testing.T, limit int) {
	t.Helper()
	for i, path := range slices.Sorted(maps.Keys(c.differences)) {
		if i == limit {
			t.Errorf("and %d more views differ", len(c.differences)-i)
			break
		}
		t.Error(c.differences[path])
	}
}

func (c *crawler) add(views ...view) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range views {
		if v.isShared() {
			v.pair = 0
		}
		if c.pairs[v.pair].allKinds && !v.isShared() && !isSampled(v) || !inShard(c.shards, c.shard, v.path+"?") {
			continue
		}
		if key := fmt.Sprint(v.pair, v.path); !c.seen[key] {
			c.seen[key] = true
			c.queue = append(c.queue, v)
		}
	}
}

// sampled tells whether a view of the second pair's accounts is among those that are compared. What its default kinds
// look like, the first pair shows; of the views of one account every fourth is enough, and all that custom resources
// have.
func isSampled(v view) bool {
	return inShard(4, 0, v.path) || strings.Contains(v.path, "CronTab") || strings.HasPrefix(v.path, "/search")
}

// oneOf tells whether a text belongs to part i of n, by its hash.
func inShard(n, i uint32, text string) bool {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(text))
	return hash.Sum32()%n == i
}

// run compares until no view leads to another one.
func (c *crawler) run(ctx context.Context) error {
	for len(c.queue) > 0 {
		batch := c.queue
		c.queue = nil
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(4)
		for _, v := range batch {
			group.Go(func() error { return c.compare(ctx, v) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// compare asks for a view and compares what it says of the accounts of a pair; what they have in common is followed.
func (c *crawler) compare(ctx context.Context, v view) error {
	pairs := []accountPair{c.pairs[v.pair]}
	var response any
	if v.isShared() {
		pairs = c.pairs
		var err error
		if response, err = c.get(ctx, v.path); err != nil {
			return err
		}
	}
	for _, p := range pairs {
		var parts [2]any
		for i, account := range p.accounts() {
			response := response
			if !v.isShared() {
				var err error
				if response, err = c.get(ctx, pathFor(v.path, url.PathEscape(account))); err != nil {
					return err
				}
			}
			parts[i], _ = c.projection(account, v.isShared()).apply(response)
		}
		c.recordComparison(v, p, parts)
		for _, part := range parts {
			c.add(c.linkedViews(v, part)...)
		}
	}
	return nil
}

func (c *crawler) recordComparison(v view, p accountPair, parts [2]any) {
	difference := cmp.Diff(parts[0], parts[1])
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.counts[v.class]
	if n == nil {
		n = &viewCounts{}
		c.counts[v.class] = n
	}
	n.compared++
	if !isEmpty(parts[0]) {
		n.withContent++
	}
	if difference != "" {
		n.different++
		c.differences[v.path] += fmt.Sprintf("GET %s (- %s, + %s)\n%.3000s\n", v.path, p.stock, p.agent, difference)
	}
}

// empty tells whether a view says nothing: that something is not there, or a list or object of nothing.
func isEmpty(part any) bool {
	switch v := part.(type) {
	case nil:
		return true
	case []any:
		return !slices.ContainsFunc(v, func(item any) bool { return !isEmpty(item) })
	case map[string]any:
		if results, ok := v["results"]; ok { // of a search
			return isEmpty(results)
		}
		return len(v) == 0 || v["status"] != nil && v["message"] != nil
	}
	return false
}

func (s *suite) projection(account string, shared bool) projection {
	others := slices.DeleteFunc(s.accounts(), func(other string) bool { return other == account })
	return projection{account: account, others: others, shared: shared}
}

// escape makes an element of a path, or a value of a query, of a name.
func escape(name string) string { return strings.ReplaceAll(url.QueryEscape(name), "+", "%20") }
