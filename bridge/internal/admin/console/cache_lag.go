package console

import (
	"fmt"
	"slices"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// maxCacheLag is the p99 above which the cache lag needs attention. It equals the doctor's limit, and is a bound of
	// the agents' histogram, so an estimate exceeds it only if the real value does.
	maxCacheLag = 30 * time.Second
	// maxCurrentLagAge is the age, in minutes, of the oldest cache lag that counts as current.
	maxCurrentLagAge = 2
)

// latestCacheLag returns the last minute with cache updates and its age in minutes, or nil if there is none.
func latestCacheLag(minutes []*adminv1.Minute) (latest *adminv1.Minute, age int) {
	for i, m := range slices.Backward(minutes) {
		if m.GetChanges() > 0 {
			return m, len(minutes) - 1 - i
		}
	}
	return nil, 0
}

func exceedsMaxCacheLag(ms uint64) bool { return ms > uint64(maxCacheLag.Milliseconds()) }

// formatCacheLag returns the number and the unit of an estimated percentile. The buckets above maxCacheLag are so wide
// that the estimate says little: any lag between 30 and 60 seconds can yield 59.7.
func formatCacheLag(ms uint64) (value, unit string) {
	if exceedsMaxCacheLag(ms) {
		return fmt.Sprintf("over %.0f", maxCacheLag.Seconds()), "s"
	}
	return splitUnit(formatMillis(ms))
}

// describeCacheLag returns the percentiles of a minute, such as "p99 84 ms, p50 14 ms".
func describeCacheLag(m *adminv1.Minute) string {
	p99, p99Unit := formatCacheLag(m.GetP99Ms())
	median, medianUnit := formatCacheLag(m.GetMedianMs())
	return fmt.Sprintf("p99 %s %s, p50 %s %s", p99, p99Unit, median, medianUnit)
}

func cacheLagAttention(minutes []*adminv1.Minute) attentionSection {
	s := attentionSection{ID: "cache-lag", Noun: "cache delay"}
	if m, age := latestCacheLag(minutes); age <= maxCurrentLagAge && exceedsMaxCacheLag(m.GetP99Ms()) {
		s.Count, s.Items = 1, []attentionItem{{Key: "cache-lag", Title: "Cache lag", URL: pagePath("doctor"),
			State: "Delayed", CSSClass: "fair", Findings: newFinding("fair",
				"recent changes were slow to reach Clouddriver's cache ("+describeCacheLag(m)+")",
				"this is expected just after Clouddriver's first start or a database outage; "+
					`if it continues, run "fairlead doctor"`)}}
	}
	return s
}
