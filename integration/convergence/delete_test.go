package convergence

import (
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func deleteStep(s *sequence) {
	if k := pick(s.random, s.random.kinds...); len(s.members) == clusterCount && s.existsInMembers(s.live, k) {
		deleteThroughGroup(s, s.random.deletion(k))
	}
}

func deleteThroughGroup(s *sequence, c change) {
	r := newRollout(s, c)
	if err := r.stage.finish(); err != nil {
		s.fail(validChangeSucceeds, "the delete failed: %v", err)
	}
	for _, n := range s.members {
		for k := range c.stated {
			s.clusters.awaitDeletion(n, k, s.name)
		}
	}
	s.refresh()
	r.id, r.after = "", s.live
}

// deleteNamespaceStep deletes the sequence's namespace through the group, and creates an empty one directly.
func deleteNamespaceStep(s *sequence) {
	s.addAllMembers()
	deleteThroughGroup(s, s.random.namespaceDeletion())
	for n := range clusterCount {
		s.clusters.createNamespace(n)
	}
}

// deleteNamespaceDirectlyStep deletes the namespace through the accounts of one or all members, and creates an empty
// one. A sync must not bring back its resources.
func deleteNamespaceDirectlyStep(s *sequence) {
	c := s.random.namespaceDeletion()
	clusters := pick(s.random, []int{canary}, []int{follower}, []int{canary, follower})
	s.logStep("through the accounts of %s, %s", s.describeClusters(clusters), c.description)
	var deletes errgroup.Group
	for _, n := range clusters {
		deletes.Go(func() error { return executeOnAccount(s.scope, n, c) })
	}
	must.NoError(s.t, deletes.Wait())
	for _, n := range clusters {
		s.clusters.awaitDeletion(n, namespace, s.name)
		s.clusters.createNamespace(n)
	}
	s.refresh()
	s.history = append(s.history, &record{change: c, route: otherRoute, clusters: clusters, after: s.live})
	runSync(s, false)
}

// preview is another application of the group, in its own namespace.
type preview struct {
	s        *sequence
	random   *generator
	clusters clusterClient
}

func deployPreview(s *sequence) preview {
	sc := s.scope
	sc.name = "preview-" + s.name + "-" + s.random.uniqueValue()
	p := preview{s: s, random: newGenerator(s.random.Uint64(), sc.name), clusters: clusterClient{sc}}
	for n := range clusterCount {
		p.clusters.createNamespace(n)
	}
	p.run(p.random.uniqueRelease(configMap, widget))
	return p
}

func (p preview) run(c change) {
	p.s.logStep("for application %s, %s", p.random.name, c.description)
	st := newStage(p.s.scope, p.s.name, c)
	st.request.Application = "preview"
	if err := st.finish(); err != nil {
		p.s.fail(validChangeSucceeds, "the stage failed: %v", err)
	}
}

func (p preview) delete() {
	p.run(p.random.deletion(namespace))
	for n := range clusterCount {
		p.clusters.awaitDeletion(n, namespace, p.random.name)
	}
}

// deletedPreviewStep checks that a sync works after another application's namespace was deleted through the group.
func deletedPreviewStep(s *sequence) {
	deployPreview(s).delete()
	deleteDirectly(s, follower, pick(s.random, s.random.kinds...))
	runSync(s, false)
}

// rejectedPreviewStep checks that a sync repairs one application although the cluster rejects another.
func rejectedPreviewStep(s *sequence) {
	p, n, k := deployPreview(s), pick(s.random, s.members...), pick(s.random, s.random.kinds...)
	s.logStep("delete that namespace in %s directly", s.lane.accounts[n])
	p.clusters.delete(n, namespace)
	p.clusters.awaitDeletion(n, namespace, p.random.name)
	deleteDirectly(s, n, k)
	s.logStep("group sync %s", s.name)
	response := &adminv1.SyncGroupResponse{}
	if s.admin.runCLI(response, "group sync "+s.name) == nil {
		s.fail(syncSuccessIsTrue, "the exit code is 0, but the namespace is missing: %v", response)
	}
	if s.refresh(); len(s.live[n].driftFrom(k, s.history.desired(k).stated)) > 0 {
		s.fail(syncIsolatesRejection, "%s was not repaired: %v", k, response)
	}
	recordSync(s, n, k)
	p.delete()
}
