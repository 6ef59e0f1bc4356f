package console

import (
	"fmt"
	"math"
	"strings"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Charts are drawn in a space of so many units.
const chartWidth, chartHeight = 360.0, 72.0

// chart is a graph of the last hour, a place for each minute.
type chart struct {
	// ID tells the page's charts apart.
	ID, Title string
	// Summary says in words what the picture shows; Top is the value of its upper edge.
	Summary, Top string
	// Value and Unit are the latest.
	Value, Unit, Note string
	Lines             []line
	Bars              []bar
}

type line struct{ Name, Path string }

// bar is a minute's. Bad is the part of it that failed.
type bar struct{ X, Width, Y, Height, BadY, BadHeight string }

func unit(v float64) string { return fmt.Sprintf("%.1f", v) }

// ceiling is a round number that is not below v.
func ceiling(v float64) float64 {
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

// freshness draws how soon changes in clusters are in Clouddriver's tables.
func freshness(minutes []*adminv1.Minute) chart {
	c := chart{ID: "freshness", Title: "Cache lag", Summary: "No cache updates in the last hour."}
	top := 0.0
	var last *adminv1.Minute
	for _, m := range minutes {
		if m.GetChanges() > 0 {
			top, last = max(top, float64(m.GetP99Ms())), m
		}
	}
	if last == nil {
		c.Value, c.Note = "–", "No cache updates in the last hour"
		return c
	}
	top = ceiling(top)
	c.Top = milliseconds(uint64(top))
	c.Value, c.Unit = split(milliseconds(last.GetP99Ms()))
	c.Note = fmt.Sprintf("From cluster event to cache: p99 %s, p50 %s", milliseconds(last.GetP99Ms()),
		milliseconds(last.GetMedianMs()))
	c.Summary = fmt.Sprintf("Currently, p50 is %s and p99 is %s. The p99 did not exceed %s in the last hour.",
		milliseconds(last.GetMedianMs()), milliseconds(last.GetP99Ms()), c.Top)
	known := func(i int) bool { return i >= 0 && i < len(minutes) && minutes[i].GetChanges() > 0 }
	for _, l := range []struct {
		name string
		of   func(*adminv1.Minute) uint64
	}{{"p99", (*adminv1.Minute).GetP99Ms}, {"median", (*adminv1.Minute).GetMedianMs}} {
		var path, alone strings.Builder
		for i, m := range minutes {
			if !known(i) {
				continue
			}
			x := (float64(i) + 0.5) * chartWidth / float64(len(minutes))
			y := chartHeight - float64(l.of(m))/top*(chartHeight-4) - 2
			switch {
			case known(i - 1):
				fmt.Fprintf(&path, "L%.1f %.1f", x, y)
			case known(i + 1):
				fmt.Fprintf(&path, "M%.1f %.1f", x, y)
			default:
				fmt.Fprintf(&alone, "M%.1f %.1fh.01", x, y)
			}
		}
		c.Lines = append(c.Lines, line{l.name, path.String()}, line{l.name + " alone", alone.String()})
	}
	return c
}

// throughput draws how many operations there are in a minute.
func throughput(minutes []*adminv1.Minute) chart {
	c := chart{ID: "operations", Title: "Operations", Unit: "per minute", Value: "0"}
	top, all, failed := uint64(0), uint64(0), uint64(0)
	for _, m := range minutes {
		top, all, failed = max(top, m.GetOperations()), all+m.GetOperations(), failed+m.GetFailed()
	}
	if n := len(minutes); n > 1 {
		c.Value = number(minutes[n-2].GetOperations()) // the last one is not over
	}
	c.Note = count(all, "operation") + " in the last hour, " + number(failed) + " failed"
	c.Summary = c.Note + "."
	if top == 0 {
		return c
	}
	edge := ceiling(float64(top))
	c.Top = number(uint64(edge))
	width := chartWidth / float64(len(minutes))
	for i, m := range minutes {
		if m.GetOperations() == 0 {
			continue
		}
		height := max(float64(m.GetOperations())/edge*(chartHeight-2), 1.5)
		bad := height * float64(m.GetFailed()) / float64(m.GetOperations())
		c.Bars = append(c.Bars, bar{X: unit(float64(i)*width + 0.6), Width: unit(width - 1.2),
			Y: unit(chartHeight - height), Height: unit(height), BadY: unit(chartHeight - bad), BadHeight: unit(bad)})
	}
	return c
}

// milliseconds is a duration as a person reads it: "35 ms", "1.2 s".
func milliseconds(ms uint64) string {
	if ms < 1000 {
		return fmt.Sprintf("%d ms", ms)
	}
	if ms < 100_000 {
		return strings.Replace(fmt.Sprintf("%.1f s", float64(ms)/1000), ".0 ", " ", 1)
	}
	return fmt.Sprintf("%d min", ms/uint64(time.Minute/time.Millisecond))
}

// split parts a number from its unit.
func split(text string) (value, unit string) {
	value, unit, _ = strings.Cut(text, " ")
	return value, unit
}
