package cache

import "slices"

// percentile returns the q-quantile of values, where q is between 0 and 1.
func percentile(values []float64, q float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(int(q*float64(len(sorted))), len(sorted)-1)]
}

const mebibyte = 1 << 20
