package cluster

import (
	"context"
	"testing"

	"golang.org/x/sync/errgroup"
)

func TestStartNamespaces_StartsNothingAfterRoundEnds(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	r := &syncRound{kindWatch: &kindWatch{cluster: f.cluster, scopes: []*namespaceScope{{namespace: "default"}}}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	var g errgroup.Group
	releases := 0
	r.startNamespaces(ctx, &g, listSlot{release: func() { releases++ }})
	if err := g.Wait(); err != nil || releases != 1 {
		t.Errorf("got %v and %d releases of the slot, want no error and one release", err, releases)
	}
}
