package groupspec

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Wave is the cumulative size of a wave: the number of members that are updated by its end. The size is either a number
// of accounts or a fraction of all members, from 0 to 1.
type Wave struct {
	Accounts int
	Share    float64
}

// ParseWaves parses numbers and percentages. The last value may be "all". It returns an error for each invalid value.
func ParseWaves(values []string) (waves []Wave, problems []error) {
	for i, text := range values {
		share, isShare := strings.CutSuffix(strings.TrimSpace(text), "%")
		number, err := strconv.Atoi(strings.TrimSpace(share))
		switch {
		case strings.EqualFold(text, "all") && i == len(values)-1:
		case err != nil || number < 1 || isShare && number > 100:
			problems = append(problems,
				fmt.Errorf("invalid value %q: must be a number of accounts or a percentage such as 10%%", text))
		case isShare:
			waves = append(waves, Wave{Share: float64(number) / 100})
		default:
			waves = append(waves, Wave{Accounts: number})
		}
	}
	return waves, problems
}

// SplitWaves splits members into waves, in order. No wave is empty.
func (s *Spec) SplitWaves(members []string) (waves [][]string) {
	start := 0
	for _, w := range append(slices.Clone(s.Waves), Wave{Share: 1}) {
		if end := w.cumulativeSize(len(members)); end > start {
			waves = append(waves, members[start:end])
			start = end
		}
	}
	return waves
}

// cumulativeSize returns how many of total members are updated by the end of the wave.
func (w Wave) cumulativeSize(total int) int {
	return min(total, max(1, w.Accounts, int(math.Ceil(w.Share*float64(total)))))
}
