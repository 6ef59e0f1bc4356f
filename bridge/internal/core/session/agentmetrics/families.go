package agentmetrics

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	dto "github.com/prometheus/client_model/go"
	"k8s.io/apimachinery/pkg/util/sets"
)

// visibleAgent is an agent whose metrics a scrape includes.
type visibleAgent struct {
	agentSnapshot
	// label is the agent label, with a value that no other agent has.
	label *dto.LabelPair
}

func (a *visibleAgent) toMetric(s sample) *dto.Metric {
	labels := slices.Concat([]*dto.LabelPair{a.label}, s.series.labels)
	slices.SortFunc(labels, compareLabels)
	return s.toMetric(labels)
}

// familyPart holds one agent's samples of a metric family. There is at least one sample.
type familyPart struct {
	agent *visibleAgent
	// span selects fields of the agent's layout.
	span
}

func (p familyPart) fields() []field { return p.agent.layout.fields[p.start:p.end] }

func (p familyPart) metricType() dto.MetricType { return p.fields()[0].series.metricType }

// All returns every series of every agent, sorted by name.
func (s *Store) All() iter.Seq[*dto.MetricFamily] { return s.families(labelByAgent) }

// Summary returns a few series of each agent and the totals of the other series, sorted by name.
func (s *Store) Summary() iter.Seq[*dto.MetricFamily] { return s.families(s.summarize) }

func (s *Store) families(toMetrics func([]familyPart) []*dto.Metric) iter.Seq[*dto.MetricFamily] {
	return func(yield func(*dto.MetricFamily) bool) {
		partsByName := groupByFamily(s.visibleAgents())
		for _, name := range slices.Sorted(maps.Keys(partsByName)) {
			parts := s.dropTypeConflicts(partsByName[name])
			metrics := toMetrics(parts)
			if len(metrics) == 0 {
				continue
			}
			first := parts[0].fields()[0].series
			if !yield(&dto.MetricFamily{Name: &name, Help: &first.help, Type: &first.metricType, Metric: metrics}) {
				return
			}
		}
	}
}

func labelByAgent(parts []familyPart) []*dto.Metric {
	metrics := make([]*dto.Metric, 0, len(parts))
	for _, part := range parts {
		for _, f := range part.fields() {
			metrics = append(metrics, part.agent.toMetric(part.agent.sample(f)))
		}
	}
	return metrics
}

// visibleAgents returns the agents sorted by session ID. Of those with the same name and identity, it returns one.
func (s *Store) visibleAgents() []*visibleAgent {
	s.mu.Lock()
	snapshots := slices.AppendSeq(make([]agentSnapshot, 0, len(s.snapshots)), maps.Values(s.snapshots))
	s.mu.Unlock()
	slices.SortFunc(snapshots, func(a, b agentSnapshot) int { return cmp.Compare(a.SessionID, b.SessionID) })

	agents := make([]*visibleAgent, 0, len(snapshots))
	seen := make(sets.Set[Agent], len(snapshots))
	identitiesPerName := make(map[string]int, len(snapshots))
	for _, snapshot := range snapshots {
		key := Agent{Name: snapshot.Name, Identity: snapshot.Identity}
		if seen.Has(key) {
			continue
		}
		seen.Insert(key)
		identitiesPerName[snapshot.Name]++
		agents = append(agents, &visibleAgent{agentSnapshot: snapshot})
	}

	for _, agent := range agents {
		name := agent.Name
		if identitiesPerName[name] > 1 {
			name += " (" + agent.Identity + ")"
		}
		agent.label = &dto.LabelPair{Name: new(agentLabel), Value: &name}
	}
	return agents
}

func groupByFamily(agents []*visibleAgent) map[string][]familyPart {
	parts := map[string][]familyPart{}
	for name, count := range countByFamily(agents) {
		parts[name] = make([]familyPart, 0, count)
	}
	for _, agent := range agents {
		for _, family := range agent.layout.families {
			name := agent.layout.familyName(family)
			parts[name] = append(parts[name], familyPart{agent, family})
		}
	}
	return parts
}

// countByFamily returns the number of agents that report each family.
func countByFamily(agents []*visibleAgent) map[string]int {
	agentsPerLayout := map[*layout]int{}
	for _, agent := range agents {
		agentsPerLayout[agent.layout]++
	}

	counts := map[string]int{}
	for l, count := range agentsPerLayout {
		for _, family := range l.families {
			counts[l.familyName(family)] += count
		}
	}
	return counts
}

// dropTypeConflicts returns the parts with the type that most identities report. The number of agents breaks ties.
func (s *Store) dropTypeConflicts(parts []familyPart) []familyPart {
	hasConflict := slices.ContainsFunc(parts, func(p familyPart) bool {
		return p.metricType() != parts[0].metricType()
	})
	if !hasConflict {
		return parts
	}

	byType := map[dto.MetricType][]familyPart{}
	for _, part := range parts {
		byType[part.metricType()] = append(byType[part.metricType()], part)
	}
	majority := slices.MaxFunc(slices.Collect(maps.Values(byType)), func(a, b []familyPart) int {
		return cmp.Or(
			cmp.Compare(countIdentities(a), countIdentities(b)),
			cmp.Compare(len(a), len(b)),
			cmp.Compare(b[0].metricType(), a[0].metricType()),
		)
	})
	s.typeConflicts.Add(float64(len(parts) - len(majority)))
	return majority
}

func countIdentities(parts []familyPart) int {
	identities := sets.Set[string]{}
	for _, part := range parts {
		identities.Insert(part.agent.Identity)
	}
	return identities.Len()
}
