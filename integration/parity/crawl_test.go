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

	"github.com/fairlead/fairlead/integration/internal/accountview"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// view is one path of Clouddriver's REST API. ACCOUNT in the path stands for an account name. A path without it covers
// all accounts.
type view struct {
	class string // the path pattern, as listed in README.md
	path  string
	app   string
	pair  int // index of the account pair; a shared view compares all pairs
}

func (v view) isShared() bool { return !strings.Contains(v.path, accountview.Placeholder) }

// viewCounts holds the results for a class of views: how many were compared, had content, and differed.
type viewCounts struct{ compared, withContent, different int }

// crawler compares views, and then the views that they refer to.
type crawler struct {
	*suite
	shards, shard uint32 // only the views in this one of the shards are compared

	mu          sync.Mutex      // guards the fields below
	seen        map[string]bool // keyed by pair and path
	queue       []view
	counts      map[string]*viewCounts
	differences map[string]string // keyed by path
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

// compareViews compares the views in one shard for the current state of the cluster, and fails the test if any differ.
func (s *suite) compareViews(t *testing.T, shards, shard uint32) map[string]*viewCounts {
	t.Helper()
	c := s.crawl(t, shards, shard)
	c.reportDifferences(t, 20)
	return c.counts
}

// reportDifferences fails the test if any views differ, and prints at most limit of them.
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

// isSampled reports whether a view of the second pair's accounts is compared. The first pair already covers the default
// kinds, so every fourth view is enough, plus all views of custom resources and all searches.
func isSampled(v view) bool {
	return inShard(4, 0, v.path) || strings.Contains(v.path, "CronTab") || strings.HasPrefix(v.path, "/search")
}

// inShard reports whether text hashes to shard i of n.
func inShard(n, i uint32, text string) bool {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(text))
	return hash.Sum32()%n == i
}

// run compares views until no new ones are found.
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

// compare fetches a view and compares its content for the two accounts of a pair. It queues the views that the content
// refers to.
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
				if response, err = c.get(ctx, accountview.PathFor(v.path, url.PathEscape(account))); err != nil {
					return err
				}
			}
			parts[i], _ = c.projection(account, v.isShared()).Apply(response)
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
	if !accountview.IsEmpty(parts[0]) {
		n.withContent++
	}
	if difference != "" {
		n.different++
		c.differences[v.path] += fmt.Sprintf("GET %s (- %s, + %s)\n%.3000s\n", v.path, p.stock, p.agent, difference)
	}
}

func (s *suite) projection(account string, shared bool) accountview.Projection {
	others := slices.DeleteFunc(s.accounts(), func(other string) bool { return other == account })
	return accountview.Projection{Account: account, Others: others, IsShared: shared}
}

// escape escapes a name for use as a path segment or query value.
func escape(name string) string { return strings.ReplaceAll(url.QueryEscape(name), "+", "%20") }
