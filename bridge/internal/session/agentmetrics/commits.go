package agentmetrics

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
)

const (
	// commitSeconds is the histogram of agents that says how soon the event of a watch was in Clouddriver's tables.
	commitLatencyMetric = "fairlead_agent_commit_seconds"
	// commitMinutes is how far Commits go back, maximumBounds how many bounds of buckets all agents may have together.
	maxHistoryMinutes, maxBucketBounds = 60, 64
)

// Commits is how soon changes in clusters were in Clouddriver's tables, of the agents whose metrics came in a minute.
type CommitLatency struct {
	Minute  time.Time
	Changes uint64
	// Median and P99 are what half of the changes, and 99 of 100, took at most.
	Median, P99 time.Duration
}

// minute counts changes by the upper bounds of their buckets, in seconds.
type minuteHistogram struct {
	start  time.Time
	counts map[float64]uint64
}

// commits are the last minutes in which any agent told of changes, the oldest first.
type commitHistory []minuteHistogram

// add takes what an agent has done between two of its texts. One that was started again begins anew.
func (c *commitHistory) add(now time.Time, before, after []*dto.MetricFamily) {
	oldBuckets, newBuckets := commitBuckets(before), commitBuckets(after)
	changes, previous := map[float64]uint64{}, uint64(0)
	for _, bound := range slices.Sorted(maps.Keys(newBuckets)) {
		if newBuckets[bound] < oldBuckets[bound] {
			return
		}
		// The counts are cumulative. An empty bucket is kept: the next one begins where it ends.
		n := max(newBuckets[bound]-oldBuckets[bound], previous)
		changes[bound], previous = n-previous, n
	}
	if previous == 0 {
		return
	}
	start := now.Truncate(time.Minute)
	if last := len(*c) - 1; last < 0 || (*c)[last].start.Before(start) {
		*c = append(*c, minuteHistogram{start, map[float64]uint64{}})
		*c = slices.Clone((*c)[max(0, len(*c)-maxHistoryMinutes):])
	}
	counts := (*c)[len(*c)-1].counts
	for bound, n := range changes {
		if _, ok := counts[bound]; ok || len(counts) < maxBucketBounds {
			counts[bound] += n
		}
	}
}

// buckets are those of the histogram, without what makes no sense.
func commitBuckets(families []*dto.MetricFamily) map[float64]uint64 {
	found := map[float64]uint64{}
	i, ok := slices.BinarySearchFunc(families, commitLatencyMetric, func(f *dto.MetricFamily, name string) int {
		return cmp.Compare(f.GetName(), name)
	})
	if !ok || len(families[i].GetMetric()) == 0 {
		return found
	}
	histogram := families[i].GetMetric()[0].GetHistogram()
	for _, b := range histogram.GetBucket() {
		if bound := b.GetUpperBound(); bound > 0 {
			found[bound] = b.GetCumulativeCount()
		}
	}
	found[math.Inf(1)] = histogram.GetSampleCount()
	return found
}

// Commits tells of the last hour, the oldest minute first; minutes without changes are left out.
func (s *Store) CommitLatencies() []CommitLatency {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]CommitLatency, 0, len(s.commits))
	for _, m := range s.commits {
		latency := CommitLatency{Minute: m.start, Median: m.quantile(0.5), P99: m.quantile(0.99)}
		for _, n := range m.counts {
			latency.Changes += n
		}
		list = append(list, latency)
	}
	return list
}

// quantile is reckoned as Prometheus does: evenly within a bucket, and nothing above the last bound.
func (m minuteHistogram) quantile(q float64) time.Duration {
	total := uint64(0)
	for _, n := range m.counts {
		total += n
	}
	rank, seen, lower := q*float64(total), 0.0, 0.0
	for _, bound := range slices.Sorted(maps.Keys(m.counts)) {
		n := float64(m.counts[bound])
		if math.IsInf(bound, 1) {
			break
		}
		if n > 0 && seen+n >= rank {
			return secondsToDuration(lower + (bound-lower)*(rank-seen)/n)
		}
		seen, lower = seen+n, bound
	}
	return secondsToDuration(lower)
}

// seconds is a number of them, a day at most.
func secondsToDuration(s float64) time.Duration {
	return time.Duration(min(s, 86400) * float64(time.Second))
}
