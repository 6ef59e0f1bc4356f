package console

import (
	"strings"
	"testing"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestCacheLagChart_DoesNotShowOldLagAsCurrent(t *testing.T) {
	minutes := make([]*adminv1.Minute, 60)
	minutes[49] = &adminv1.Minute{Changes: 100, MedianMs: 45_000, P99Ms: 59_700}
	if c := cacheLagChart(minutes, time.Hour); c.LatestValue != "–" || !strings.Contains(c.Caption, "10 minutes ago") {
		t.Errorf("got the value %q and the caption %q", c.LatestValue, c.Caption)
	}
}
