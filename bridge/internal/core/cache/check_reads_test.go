package cache_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var podLinkGroup = &linkv1.Group{Type: "pod", RelType: "service"}

// putLinkedPod stores a row in podGroup and a link in podLinkGroup.
func (b *fixture) putLinkedPod(account string) {
	b.t.Helper()
	b.mustWrite(account, b.attach(account), putRowChange(account, podKey("p"), "1"),
		putLinkChange(podKey("p"), newKey("service", "web", "s")))
}

func expectEqual(t *testing.T, description string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", description, diff)
	}
}

func testGroupDigests(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	groups := map[string][]*linkv1.Group{}
	for i := range 600 { // These accounts need several statements.
		groups[fmt.Sprintf("a%03d", i)] = []*linkv1.Group{podGroup, podLinkGroup, {Type: "job"}}
	}
	b.putLinkedPod("a000")
	b.putLinkedPod("a599")

	digests, _, err := b.writer.GroupDigests(t.Context(), groups, nil)
	must.NoError(t, err)
	for _, account := range []string{"a000", "a300", "a599"} {
		var want []*linkv1.Digest
		for _, g := range groups[account] {
			count, xor, err := b.writer.Digest(t.Context(), account, g, cache.VerifyAlways)
			must.NoError(t, err)
			want = append(want, &linkv1.Digest{Group: g, Count: count, Xor: xor})
		}
		expectEqual(t, account, digests[account], want)
	}
}

func testVerifiedDigests(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{VerifyEntriesPerSecond: 1e9})
	unverified := newFixture(t, d, cache.Options{VerifyEntriesPerSecond: -1})
	b.putLinkedPod("a")
	digest := func(b *fixture, g *linkv1.Group, mode cache.VerifyMode) uint64 {
		_, xor, err := b.writer.Digest(t.Context(), "a", g, mode)
		must.NoError(t, err)
		return xor
	}
	for g, edit := range map[*linkv1.Group]string{
		podGroup:     "UPDATE cats_v1_pod SET body = '{}'",
		podLinkGroup: "UPDATE cats_v1_pod_rel SET rel_type = 'job'",
	} {
		before := digest(b, g, cache.VerifyAlways)
		b.Exec(t, edit)
		if digest(b, g, cache.VerifyAlways) == before || digest(unverified, g, cache.VerifyAlways) == before {
			t.Errorf("a verified digest is unchanged after %q", edit)
		}
		if digest(b, g, cache.VerifyNever) != before {
			t.Errorf("a digest without verification has changed after %q", edit)
		}
	}
	if edited, err := unverified.writer.FindEditedGroups(t.Context(), "a"); err != nil || len(edited) > 0 {
		t.Errorf("without verification: got %v, %v", edited, err)
	}
}

func testTableScans(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b, ctx := newFixture(t, d, cache.Options{}), t.Context()
	b.putLinkedPod("a")
	b.putLinkedPod("b")
	for _, agent := range []string{"a/KubernetesCoreCachingAgent[1/2]", "a/KubernetesCoreCachingAgent[2/2]"} {
		b.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)`,
			rowID("a", podKey("p")), agent)
	}
	agents, err := b.writer.StoredCachingAgents(ctx)
	must.NoError(t, err)
	expectEqual(t, "caching agents", agents, map[string][]string{
		"a": {"a/KubernetesCoreCachingAgent[1/1]", "a/KubernetesCoreCachingAgent[1/2]",
			"a/KubernetesCoreCachingAgent[2/2]"},
		"b": {"b/KubernetesCoreCachingAgent[1/1]"},
	})
	orphans, err := b.writer.FindOrphanedRows(ctx, []string{"b", "a"})
	must.NoError(t, err)
	expectEqual(t, "orphans", orphans, map[string][]*linkv1.Group{"a": {podGroup}})

	other := newFixture(t, d, cache.Options{TableNamespace: "blue"})
	other.mustWrite("c", b.attach("c"), putRowChange("c", newKey("service", "web", "s"), "1"))
	b.Exec(t, "CREATE TABLE cats_v1_job LIKE cats_v1_resource_template")
	populated, err := b.writer.PopulatedGroups(ctx)
	must.NoError(t, err)
	expectEqual(t, "populated groups", populated,
		map[cats.Group]bool{{Type: "pod"}: true, {Type: "pod", RelType: "service"}: true})
	groups, err := b.writer.StoredGroups(ctx, "c")
	if err != nil || len(groups) > 0 {
		t.Errorf("got the groups %v (%v) of another table namespace", groups, err)
	}

	for _, want := range [][]cats.Type{{"job"}, nil} {
		_, types, err := b.writer.GroupDigests(ctx, nil, []cats.Type{"pod", "job", "service"})
		must.NoError(t, err)
		expectEqual(t, "types without a link table", types, want)
		must.NoError(t, b.writer.CreateLinkTable(ctx, "job"))
	}
}
