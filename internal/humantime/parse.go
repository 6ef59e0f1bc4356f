package humantime

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

const day = 24 * time.Hour

// daysPattern matches a sign, a number of days and the rest of a duration.
var daysPattern = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*)?$`)

// Parse is like time.ParseDuration, but also accepts days of 24 hours as the first unit: "7d", "1d12h".
func Parse(text string) (time.Duration, error) {
	invalid := fmt.Errorf("invalid duration %q; use a value such as 30s, 90m, 2h or 7d", text)
	parts := daysPattern.FindStringSubmatch(text)
	if parts == nil {
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, invalid
		}
		return d, nil
	}
	hours, err := time.ParseDuration(parts[2] + "h")
	if err != nil {
		return 0, invalid
	}
	rest, err := time.ParseDuration("0s" + parts[3])
	if err != nil || hours > (math.MaxInt64-rest)/24 {
		return 0, invalid
	}
	if parts[1] == "-" {
		return -(24*hours + rest), nil
	}
	return 24*hours + rest, nil
}

// Format returns a duration in the form that Parse accepts, without trailing zero units: "365d", "2m", "0".
func Format(d time.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return strings.TrimSuffix(d.String(), "0m0s")
	case d%time.Minute == 0:
		return strings.TrimSuffix(d.String(), "0s")
	}
	return d.String()
}
