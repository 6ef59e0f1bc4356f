package cache

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// histogram is a snapshot of a Prometheus histogram. It maps upper bounds to cumulative counts.
type histogram map[float64]float64

// scrapeHistogram reads the named histogram from a metrics endpoint.
func scrapeHistogram(ctx context.Context, url, name string) (histogram, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	h := histogram{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		label, count, found := strings.Cut(strings.TrimPrefix(lines.Text(), name+`_bucket{le="`), `"} `)
		if !found || !strings.HasPrefix(lines.Text(), name+"_bucket{") {
			continue
		}
		bound, err := strconv.ParseFloat(label, 64)
		if err != nil {
			return nil, err
		}
		if h[bound], err = strconv.ParseFloat(count, 64); err != nil {
			return nil, err
		}
	}
	if len(h) == 0 {
		return nil, fmt.Errorf("%s has no histogram %s", url, name)
	}
	return h, lines.Err()
}

// since returns the observations made after the earlier snapshot.
func (h histogram) since(earlier histogram) histogram {
	difference := histogram{}
	for bound, count := range h {
		difference[bound] = count - earlier[bound]
	}
	return difference
}

func (h histogram) count() float64 { return h[math.Inf(1)] }

// quantile estimates the q-quantile in the same way as Prometheus.
func (h histogram) quantile(q float64) float64 {
	bounds := make([]float64, 0, len(h))
	for bound := range h {
		bounds = append(bounds, bound)
	}
	slices.Sort(bounds)
	rank, lower, below := q*h.count(), 0.0, 0.0
	for _, bound := range bounds {
		if h[bound] >= rank && h[bound] > below {
			if math.IsInf(bound, 1) {
				return bound
			}
			return lower + (bound-lower)*(rank-below)/(h[bound]-below)
		}
		lower, below = bound, h[bound]
	}
	return lower
}

// percentile returns the q-quantile of values, where q is between 0 and 1.
func percentile(values []float64, q float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(int(q*float64(len(sorted))), len(sorted)-1)]
}

const mebibyte = 1 << 20
