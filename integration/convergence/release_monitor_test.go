package convergence

import (
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// release is one version of a resource in one cluster.
type release struct {
	location

	version string
}

// releaseMonitor finds the writes that give a cluster a release that its peer has withdrawn: the peer ran the release,
// no longer does, and no user is asking for it. The monitor sees every write of the agents, so it also finds a release
// that a cluster has only briefly.
type releaseMonitor struct {
	name string

	mu              sync.Mutex
	current         map[location]string
	seen, requested map[release]bool
	violations      []release
}

func newReleaseMonitor(name string) *releaseMonitor {
	return &releaseMonitor{name: name, current: map[location]string{}, seen: map[release]bool{},
		requested: map[release]bool{}}
}

// request records that a user asks for a state in the clusters, until the next call of checkReleases.
func (m *releaseMonitor) request(state clusterState, clusters ...int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range clusters {
		for k, f := range state {
			m.requested[release{location{n, k}, f[k.versionPath()]}] = true
		}
	}
}

func (m *releaseMonitor) requestRollback(r *record) {
	for _, n := range r.clusters {
		m.request(r.before[n], n)
	}
}

func (m *releaseMonitor) observeState(live snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.current)
	for n, state := range live {
		for k, f := range state {
			r := release{location{n, k}, f[k.versionPath()]}
			m.current[r.location], m.seen[r] = r.version, true
		}
	}
}

// observeWrite checks the API server's response to a write in cluster n.
func (m *releaseMonitor) observeWrite(n int, response []byte) {
	object := &unstructured.Unstructured{}
	if object.UnmarshalJSON(response) != nil || object.GetName() != m.name {
		return
	}
	k := kind(object.GetKind())
	own := release{location{n, k}, flatten(object)[k.versionPath()]}
	peer := release{location{clusterCount - 1 - n, k}, own.version}
	m.mu.Lock()
	defer m.mu.Unlock()
	isWithdrawn := m.seen[peer] && m.current[peer.location] != own.version
	if isWithdrawn && m.current[own.location] != own.version && !m.requested[own] {
		m.violations = append(m.violations, own)
	}
	m.current[own.location], m.seen[own] = own.version, true
}

// checkReleases fails if a cluster got a withdrawn release. All requests so far count as completed afterward.
func (s *sequence) checkReleases() {
	s.t.Helper()
	s.releases.mu.Lock()
	defer s.releases.mu.Unlock()
	clear(s.releases.requested)
	for _, r := range s.releases.violations {
		s.fail(withdrawnReleaseStaysOut, "%s got version %q of %s", s.lane.accounts[r.cluster], r.version, r.kind)
	}
}
