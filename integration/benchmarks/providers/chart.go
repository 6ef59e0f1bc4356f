package providers

import (
	"fmt"
	"math"
	"strings"
)

// These are the size of the chart and the edges of its plot, in pixels.
const (
	chartWidth, chartHeight = 760, 400
	plotLeft, plotRight     = 64, 740
	plotTop, plotBottom     = 56, 348
)

// Both axes are logarithmic.
const (
	minChartClusters, maxChartClusters = 6, 2600
	minChartCores, maxChartCores       = 0.01, 200
)

const builtInColor, fairleadColor, gridColor = "#b3471d", "#1560bd", "#d8dee4"

// chart is an SVG image that is being drawn.
type chart struct{ strings.Builder }

// drawChart draws the cores on Spinnaker's side for each size of the fleet.
func drawChart(results []result) (string, error) {
	builtIn, fairlead := resultsOf(builtInName, results), resultsOf(fairleadName, results)
	if min(len(builtIn), len(fairlead)) < 2 {
		return "", fmt.Errorf("a chart needs two sizes for each provider, but the run has %d and %d", len(builtIn),
			len(fairlead))
	}

	c := &chart{}
	c.addf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`,
		chartWidth, chartHeight)
	c.addf(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	c.addf(`<text x="%d" y="22" font-size="15" font-weight="bold">CPU cores on Spinnaker's side</text>`, plotLeft)
	c.addf(`<text x="%d" y="41">Clouddriver, kubectl, bridges and the database. `+
		`Dots are measured, and dashed lines are extrapolated.</text>`, plotLeft)
	c.drawAxes()
	c.drawSeries("Built-in provider", builtInColor, builtIn)
	c.drawSeries(fairleadName, fairleadColor, fairlead)
	c.addf(`</svg>`)
	return c.String(), nil
}

func (c *chart) addf(format string, arguments ...any) { fmt.Fprintf(c, format+"\n", arguments...) }

func chartX(clusters float64) float64 {
	return plotLeft + (plotRight-plotLeft)*logShare(clusters, minChartClusters, maxChartClusters)
}

func chartY(cores float64) float64 {
	return plotBottom - (plotBottom-plotTop)*logShare(cores, minChartCores, maxChartCores)
}

// logShare returns the position of value on a logarithmic axis, from 0 to 1.
func logShare(value, low, high float64) float64 { return math.Log(value/low) / math.Log(high/low) }

func (c *chart) drawAxes() {
	for _, cores := range []float64{0.01, 0.1, 1, 10, 100} {
		c.addf(`<path d="M%d %.1fH%d" stroke="%s"/>`, plotLeft, chartY(cores), plotRight, gridColor)
		c.addf(`<text x="%d" y="%.1f" text-anchor="end">%g</text>`, plotLeft-8, chartY(cores)+4, cores)
	}
	for _, clusters := range []float64{10, 50, 200, 500, 1500} {
		c.addf(`<path d="M%.1f %dV%d" stroke="%s"/>`, chartX(clusters), plotTop, plotBottom, gridColor)
		c.addf(`<text x="%.1f" y="%d" text-anchor="middle">%g</text>`, chartX(clusters), plotBottom+18, clusters)
	}
	c.addf(`<text x="%d" y="%d" text-anchor="middle">Clusters with 500 resources each</text>`, (plotLeft+plotRight)/2,
		plotBottom+40)
}

func (c *chart) drawSeries(label, color string, results []result) {
	var points []string
	for _, r := range results {
		x, y := chartX(float64(r.Clusters)), chartY(r.Cores.total())
		points = append(points, fmt.Sprintf("%.1f,%.1f", x, y))
		c.addf(`<circle cx="%.1f" cy="%.1f" r="4" fill="%s"/>`, x, y, color)
	}
	c.addf(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>`, strings.Join(points, " "), color)
	c.addf(`<text x="%.1f" y="%.1f" fill="%s" font-weight="bold">%s</text>`, chartX(float64(results[0].Clusters))-4,
		chartY(results[1].Cores.total())-16, color, label)

	last := float64(results[len(results)-1].Clusters)
	if end := 2048.0; last < end {
		c.addf(`<path d="M%sL%.1f,%.1f" stroke="%s" stroke-width="2" stroke-dasharray="6 5"/>`, points[len(points)-1],
			chartX(end), chartY(estimateCores(results, end)), color)
	}
	for _, clusters := range []float64{200, 1500} {
		cores := estimateCores(results, clusters)
		text := formatCores(cores)
		if clusters > last {
			text = "about " + text
		}
		c.addf(`<text x="%.1f" y="%.1f" text-anchor="end" fill="%s" font-weight="bold">%s</text>`, chartX(clusters)-4,
			chartY(cores)-10, color, text)
	}
}

// formatCores rounds to two significant digits, without an exponent.
func formatCores(cores float64) string {
	decimals := 1 - int(math.Floor(math.Log10(cores)))
	scale := math.Pow10(decimals)
	return fmt.Sprintf("%.*f cores", max(decimals, 0), math.Round(cores*scale)/scale)
}

// estimateCores interpolates between two sizes. Above the largest size, it assumes the same cost for each cluster.
func estimateCores(results []result, clusters float64) float64 {
	for n := 1; n < len(results); n++ {
		low, high := results[n-1], results[n]
		if clusters <= float64(high.Clusters) {
			share := (clusters - float64(low.Clusters)) / float64(high.Clusters-low.Clusters)
			return low.Cores.total() + share*(high.Cores.total()-low.Cores.total())
		}
	}
	last := results[len(results)-1]
	return last.Cores.total() * clusters / float64(last.Clusters)
}
