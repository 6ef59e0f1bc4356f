package container

import (
	"math"
	"runtime/debug"
	"slices"
	"testing"
)

func TestBurstTracker_RaisesGCPercentOnlyWithinMemoryLimit(t *testing.T) {
	const normal = 80
	defer debug.SetGCPercent(debug.SetGCPercent(normal))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	unchanged := slices.Repeat([]int{normal}, 6)
	for _, c := range []struct {
		gogc  string
		limit int64
		want  []int
	}{
		{"", 1 << 30, []int{normal, burstGCPercent, burstGCPercent, burstGCPercent, normal, normal}},
		{"", math.MaxInt64, unchanged},
		{"80", 1 << 30, unchanged},
	} {
		t.Setenv("GOGC", c.gogc)
		debug.SetMemoryLimit(c.limit)
		var got []int
		tracker := BurstTracker{MinTasks: 2}
		for _, delta := range []int{1, 1, 1, -1, -1, -1} {
			tracker.Add(delta)
			percent := debug.SetGCPercent(normal)
			debug.SetGCPercent(percent)
			got = append(got, percent)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("GOGC=%q with a limit of %d: got %v, want %v", c.gogc, c.limit, got, c.want)
		}
	}
}
