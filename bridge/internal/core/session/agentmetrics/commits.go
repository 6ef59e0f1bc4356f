package agentmetrics

import (
	"maps"
	"math"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
)

const (
	// commitLatencyMetric is the agents' histogram of the time from a watch event to its commit in Clouddriver's
	// tables.
	commitLatencyMetric = "fairlead_agent_commit_seconds"
	// maxHistoryMinutes limits the number of minutes in a commitHistory. maxBucketBounds limits the number of distinct
	// histogram bucket bounds in one minute, across all agents.
	maxHistoryMinutes, maxBucketBounds = 60, 64
)

// CommitLatency summarizes the cache lag that agents reported during one minute. Cache lag is the time from a watch
// event to its commit in Clouddriver's tables. ChangeCount is the number of committed changes.
type CommitLatency struct {
	Minute      time.Time
	ChangeCount uint64
	// Median and P99 are the 50th and 99th percentiles of the lag.
	Median, P99 time.Duration
}

// minuteHistogram counts one minute's changes by the upper bound of their bucket, in seconds.
type minuteHistogram struct {
	start  time.Time
	counts map[float64]uint64
}

// commitHistory holds the most recent minutes in which agents reported changes, oldest first.
type commitHistory []minuteHistogram

// add adds the changes that an agent committed between two of its metrics reports to the current minute. It ignores the
// reports if a restart of the agent has reset the counters.
func (c *commitHistory) add(now time.Time, before, after report) {
	oldSample := findCommitLatency(before)
	newSample := findCommitLatency(after)
	isUnchanged := oldSample.series == newSample.series && slices.Equal(oldSample.values, newSample.values)
	if isUnchanged {
		return
	}

	oldBuckets, newBuckets := commitBuckets(oldSample), commitBuckets(newSample)
	changes, previous := map[float64]uint64{}, uint64(0)
	for _, bound := range slices.Sorted(maps.Keys(newBuckets)) {
		if newBuckets[bound] < oldBuckets[bound] {
			return
		}
		// Convert the cumulative counts to counts per bucket. Keep empty buckets, because quantile uses each bucket's
		// bound as the lower bound of the next bucket.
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

// findCommitLatency returns the commit latency histogram of a report, or the zero sample.
func findCommitLatency(r report) sample {
	for _, f := range r.layout.fields {
		if f.series.name == commitLatencyMetric && f.series.metricType == dto.MetricType_HISTOGRAM {
			return r.sample(f)
		}
	}
	return sample{}
}

// commitBuckets returns the cumulative counts of the commit latency histogram, without invalid bounds.
func commitBuckets(histogram sample) map[float64]uint64 {
	if histogram.series == nil {
		return nil
	}

	found := make(map[float64]uint64, len(histogram.values))
	for i, bound := range histogram.series.bounds {
		if bound > 0 {
			found[bound] = uint64(histogram.values[firstBucketIndex+i])
		}
	}
	found[math.Inf(1)] = uint64(histogram.values[countIndex])
	return found
}

// CommitLatencies returns the cache lag of the last hour, oldest minute first. Minutes without changes are omitted.
func (s *Store) CommitLatencies() []CommitLatency {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]CommitLatency, 0, len(s.commitHistory))
	for _, m := range s.commitHistory {
		latency := CommitLatency{Minute: m.start, Median: m.quantile(0.5), P99: m.quantile(0.99)}
		for _, n := range m.counts {
			latency.ChangeCount += n
		}
		list = append(list, latency)
	}
	return list
}

// quantile estimates a quantile as Prometheus does: it interpolates linearly within a bucket, and never exceeds the
// last finite bound.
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

// secondsToDuration converts seconds to a duration of at most one day.
func secondsToDuration(s float64) time.Duration {
	return time.Duration(min(s, 86400) * float64(time.Second))
}
