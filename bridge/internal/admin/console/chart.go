package console

import (
	"fmt"
	"math"
	"strings"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// The size of a chart in SVG units.
const chartWidth, chartHeight = 360.0, 72.0

// chart is a graph of the last hour, with one data point per minute.
type chart struct {
	// ID is unique among the charts of a page.
	ID, Title string
	// ScreenReaderText describes the graph for screen readers. YMaxLabel is the label for the maximum of the y-axis.
	ScreenReaderText, YMaxLabel string
	// LatestValue and Unit show the latest data point. Caption is the text below the graph.
	LatestValue, Unit, Caption string
	Lines                      []chartLine
	Bars                       []chartBar
}

type chartLine struct{ CSSClass, SVGPath string }

// chartBar is the geometry of the bar for one minute. FailedY and FailedHeight are the part of the bar that represents
// failed operations.
type chartBar struct{ X, Width, Y, Height, FailedY, FailedHeight string }

func formatCoord(v float64) string { return fmt.Sprintf("%.1f", v) }

// roundUpAxisMax returns the maximum of a y-axis that must include v. The result is 1, 2 or 5 times a power of ten.
func roundUpAxisMax(v float64) float64 {
	if v <= 1 {
		return 1
	}
	scale := math.Pow(10, math.Floor(math.Log10(v)))
	for _, step := range []float64{1, 2, 5, 10} {
		if step*scale >= v {
			return step * scale
		}
	}
	return v
}

// cacheLagChart plots the delay between a change in a cluster and its write to Clouddriver's cache. The bridge keeps
// these samples in memory, so they cover at most its uptime.
func cacheLagChart(minutes []*adminv1.Minute, uptime time.Duration) chart {
	c := chart{ID: "freshness", Title: "Cache lag"}
	top := 0.0
	for _, m := range minutes {
		top = max(top, float64(m.GetP99Ms()))
	}
	last, age := latestCacheLag(minutes)
	if last == nil {
		c.LatestValue, c.Caption = "–", "No cache updates in the last hour"
		if uptime < time.Hour {
			c.Caption = "No data yet since this bridge started"
		}
		c.ScreenReaderText = c.Caption + "."
		return c
	}
	top = roundUpAxisMax(top)
	c.YMaxLabel = formatMillis(uint64(top))
	if age <= maxCurrentLagAge {
		c.LatestValue, c.Unit = formatCacheLag(last.GetP99Ms())
		c.Caption = "From cluster event to cache (estimated): " + describeCacheLag(last)
	} else {
		c.LatestValue = "–"
		c.Caption = fmt.Sprintf("The last cache updates were %d minutes ago: %s", age, describeCacheLag(last))
	}
	c.ScreenReaderText = fmt.Sprintf("%s. The p99 did not exceed %s in the last hour.", c.Caption, c.YMaxLabel)
	hasData := func(i int) bool { return i >= 0 && i < len(minutes) && minutes[i].GetChanges() > 0 }
	for _, l := range []struct {
		name string
		of   func(*adminv1.Minute) uint64
	}{{"p99", (*adminv1.Minute).GetP99Ms}, {"median", (*adminv1.Minute).GetMedianMs}} {
		var path, dots strings.Builder
		for i, m := range minutes {
			if !hasData(i) {
				continue
			}
			x := (float64(i) + 0.5) * chartWidth / float64(len(minutes))
			y := chartHeight - float64(l.of(m))/top*(chartHeight-4) - 2
			switch {
			case hasData(i - 1):
				fmt.Fprintf(&path, "L%.1f %.1f", x, y)
			case hasData(i + 1):
				fmt.Fprintf(&path, "M%.1f %.1f", x, y)
			default:
				fmt.Fprintf(&dots, "M%.1f %.1fh.01", x, y)
			}
		}
		c.Lines = append(c.Lines, chartLine{l.name, path.String()}, chartLine{l.name + " alone", dots.String()})
	}
	return c
}

// operationsChart plots the number of operations per minute.
func operationsChart(minutes []*adminv1.Minute) chart {
	c := chart{ID: "operations", Title: "Operations", Unit: "per minute", LatestValue: "0"}
	top, total, failed := uint64(0), uint64(0), uint64(0)
	for _, m := range minutes {
		top, total, failed = max(top, m.GetOperations()), total+m.GetOperations(), failed+m.GetFailed()
	}
	if n := len(minutes); n > 1 {
		c.LatestValue = formatNumber(minutes[n-2].GetOperations()) // Skip the current minute, which is incomplete.
	}
	c.Caption = pluralize(total, "operation") + " in the last hour, " + formatNumber(failed) + " failed"
	c.ScreenReaderText = c.Caption + "."
	if top == 0 {
		return c
	}
	axisMax := roundUpAxisMax(float64(top))
	c.YMaxLabel = formatNumber(uint64(axisMax))
	width := chartWidth / float64(len(minutes))
	for i, m := range minutes {
		if m.GetOperations() == 0 {
			continue
		}
		height := max(float64(m.GetOperations())/axisMax*(chartHeight-2), 1.5)
		failedHeight := height * float64(m.GetFailed()) / float64(m.GetOperations())
		c.Bars = append(c.Bars, chartBar{X: formatCoord(float64(i)*width + 0.6), Width: formatCoord(width - 1.2),
			Y: formatCoord(chartHeight - height), Height: formatCoord(height),
			FailedY: formatCoord(chartHeight - failedHeight), FailedHeight: formatCoord(failedHeight)})
	}
	return c
}

// formatMillis formats a duration for display, such as "35 ms" or "1.2 s".
func formatMillis(ms uint64) string {
	if ms < 1000 {
		return fmt.Sprintf("%d ms", ms)
	}
	if ms < 100_000 {
		return strings.Replace(fmt.Sprintf("%.1f s", float64(ms)/1000), ".0 ", " ", 1)
	}
	return fmt.Sprintf("%d min", ms/uint64(time.Minute/time.Millisecond))
}

// splitUnit splits text such as "35 ms" into the number and the unit.
func splitUnit(text string) (value, unit string) {
	value, unit, _ = strings.Cut(text, " ")
	return value, unit
}
