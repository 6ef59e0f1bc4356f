package repocheck_test

import (
	"fmt"
	"html"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/generated"
)

// listenPort is a listening port, as shown in the diagram (images/ports.svg) and the table in portsPage.
type listenPort struct {
	// program is the program that listens on the port.
	program string
	port    int
	// clients lists who connects. encryption and authentication are Markdown for the table, and label is their short
	// form for the diagram.
	clients, label, encryption, authentication string
}

const (
	bridgeProgram, agentProgram = "bridge", "agent"
	portsPage                   = manual + "/guides/security.md"
	noAuthentication            = "none"
)

// listenPorts lists all ports. The diagram shows the first two between the agent and the bridge.
var listenPorts = []listenPort{
	{bridgeProgram, 9091, "agents", "TLS", "TLS; the agent pins the bridge CA",
		"[enrollment token, certificate or service account token](../reference/access.md#agent-identity)"},
	{bridgeProgram, 9092, "Clouddriver plugin", "loopback or mutual TLS", "none on loopback, otherwise mutual TLS",
		"[shared secret or client certificate](../reference/access.md#plugin-authentication)"},
	{bridgeProgram, 9093, "other bridges", "mutual TLS", "mutual TLS 1.3", "bridge certificate"},
	{bridgeProgram, 8082, "CLI, console, probes", "HTTPS", "HTTPS; HTTP is allowed from localhost",
		"[user token or single sign-on](#3-give-users-their-own-roles); none for probes"},
	{bridgeProgram, 9094, "Prometheus", "HTTP", "none", noAuthentication},
	{agentProgram, 8082, "probes, kubectl port-forward", "HTTP", "none", noAuthentication},
	{agentProgram, 8008, "Prometheus", "HTTP", "none", noAuthentication},
}

// outboundConnection is a connection to a service other than Fairlead. port is the port in the manifests, or 0 if they
// specify none.
type outboundConnection struct {
	from, to string
	port     int
	// alternative is shown below the arrow of a bridge's connection.
	alternative string
}

var outboundConnections = []outboundConnection{
	{agentProgram, "API servers", 0, ""},
	{agentProgram, "secret stores, cloud APIs", 0, ""},
	{bridgeProgram, "MySQL", 3306, "or PostgreSQL :5432"},
	{bridgeProgram, "Fiat", 7003, ""},
}

func TestPorts_MatchManifests(t *testing.T) {
	for _, m := range []struct{ program, folder string }{
		{bridgeProgram, root + "/operator"}, {agentProgram, root + "/agent/deploy"},
	} {
		var listed, shipped []int
		for _, p := range listenPorts {
			if p.program == m.program {
				listed = append(listed, p.port)
			}
		}
		text := readManifests(t, m.folder)
		for _, found := range regexp.MustCompile(`containerPort: (\d+)`).FindAllStringSubmatch(text, -1) {
			port, err := strconv.Atoi(found[1])
			if err != nil {
				t.Fatal(err)
			}
			shipped = append(shipped, port)
		}
		slices.Sort(listed)
		slices.Sort(shipped)
		if shipped = slices.Compact(shipped); !slices.Equal(listed, shipped) {
			t.Errorf("%s: the manifests in %s open %v, and listenPorts has %v", m.program, m.folder, shipped, listed)
		}
		for _, d := range outboundConnections {
			if d.from == m.program && d.port != 0 && !strings.Contains(text, fmt.Sprintf(":%d", d.port)) {
				t.Errorf("no manifest in %s names port %d of %s", m.folder, d.port, d.to)
			}
		}
	}
	generated.Check(t, manual+"/images/ports.svg", renderPortsDiagram(), *update)
	checkSection(t, portsPage, "ports", renderPortsTable())
}

// checkSection checks or updates the generated part of a page.
func checkSection(t *testing.T, file, name, content string) {
	t.Helper()
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- "+name+": written by go test ./internal/repocheck -update -->\n", "<!-- end of "+name+" -->\n"
	before, rest, begins := strings.Cut(string(page), begin)
	_, after, ends := strings.Cut(rest, end)
	if !begins || !ends {
		t.Fatalf("%s has no section between %q and %q", file, begin, end)
	}
	generated.Check(t, file, before+begin+content+end+after, *update)
}

// readManifests returns the concatenated manifests in a directory.
func readManifests(t *testing.T, folder string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !slices.Contains([]string{".yml", ".yaml"}, filepath.Ext(path)) {
			return err
		}
		content, err := os.ReadFile(path)
		all.Write(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

func renderPortsTable() string {
	var table strings.Builder
	table.WriteString("| Port | Component | Clients | Encryption | Authentication |\n|---|---|---|---|---|\n")
	for _, p := range listenPorts {
		clients := strings.ReplaceAll(p.clients, "kubectl port-forward", "`kubectl port-forward`")
		fmt.Fprintf(&table, "| %d | %s | %s | %s | %s |\n", p.port, p.program, clients, p.encryption, p.authentication)
	}
	return table.String()
}

// Coordinates of the two programs in the diagram, and of the rows next to them.
const (
	diagramWidth, diagramHeight = 1000, 330
	agentLeft, agentRight       = 250, 370
	bridgeLeft, bridgeRight     = 630, 750
	firstRow, rowHeight         = 80, 54
	margin                      = 24
)

// renderPortsDiagram returns the SVG diagram. It has its own background, so that it is readable on light and dark
// pages.
func renderPortsDiagram() string {
	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-labelledby="title">
<title id="title">Network connections and ports of agents and bridges</title>
<style>
svg { --ground: #ffffff; --line: #57606a; --text: #1f2328; --box: #ddf4ff; --edge: #0969da }
@media (prefers-color-scheme: dark) {
  svg { --ground: #0d1117; --line: #8b949e; --text: #e6edf3; --box: #121d2f; --edge: #4493f8 }
}
text { font: 15px system-ui, sans-serif; fill: var(--text) }
.how { font-size: 12px; fill: var(--line) }
.port { font: bold 14px ui-monospace, monospace }
.name { font-size: 18px; font-weight: bold }
path { stroke: var(--line); stroke-width: 1.5; fill: none; marker-end: url(#head) }
</style>
<defs><marker id="head" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" orient="auto">
<polygon points="0,0 8,4 0,8" fill="var(--line)"/></marker></defs>
<rect x="1" y="1" width="%d" height="%d" rx="8" fill="var(--ground)" stroke="var(--line)" stroke-opacity="0.4"/>
`, diagramWidth, diagramHeight, diagramWidth-2, diagramHeight-2)
	for _, box := range []struct {
		name string
		left int
	}{{agentProgram, agentLeft}, {bridgeProgram, bridgeLeft}} {
		fmt.Fprintf(&svg, `<rect x="%d" y="%d" width="%d" height="%d" rx="6" fill="var(--box)" stroke="var(--edge)"/>`+"\n",
			box.left, margin, agentRight-agentLeft, diagramHeight-2*margin)
		drawText(&svg, "name", "middle", (box.left+box.left+agentRight-agentLeft)/2, margin+26, box.name)
	}
	// Connections between the two programs.
	agents, plugin := listenPorts[0], listenPorts[1]
	drawArrow(&svg, agentRight, bridgeLeft, firstRow, agents.label, agents.port)
	drawText(&svg, "", "end", bridgeLeft-70, firstRow+2*rowHeight+5, plugin.clients)
	drawArrow(&svg, bridgeLeft-64, bridgeLeft, firstRow+2*rowHeight, "", plugin.port)
	drawText(&svg, "how", "end", bridgeLeft-10, firstRow+2*rowHeight+24, plugin.label)
	// Connections on the outer sides.
	rows := map[string]int{agentProgram: firstRow, bridgeProgram: firstRow}
	for _, p := range listenPorts[2:] {
		y := rows[p.program]
		rows[p.program] += rowHeight
		if p.program == agentProgram {
			drawText(&svg, "", "start", margin, y-8, p.clients)
			drawArrow(&svg, margin, agentLeft, y, "", p.port)
			drawText(&svg, "how", "start", margin, y+15, p.label)
			continue
		}
		drawText(&svg, "", "end", diagramWidth-margin, y-8, p.clients)
		drawArrow(&svg, diagramWidth-margin, bridgeRight, y, "", p.port)
		drawText(&svg, "how", "end", diagramWidth-margin, y+15, p.label)
	}
	for _, d := range outboundConnections {
		y, to := rows[d.from], d.to
		rows[d.from] += rowHeight
		if d.port != 0 {
			to += fmt.Sprintf(" :%d", d.port)
		}
		if d.from == agentProgram {
			drawText(&svg, "", "start", margin, y-8, to)
			drawArrow(&svg, agentLeft, margin, y, "", 0)
			continue
		}
		drawText(&svg, "", "end", diagramWidth-margin, y-8, to)
		drawArrow(&svg, bridgeRight, diagramWidth-margin, y, "", 0)
		if d.alternative != "" {
			drawText(&svg, "how", "end", diagramWidth-margin, y+15, d.alternative)
		}
	}
	svg.WriteString("</svg>\n")
	return svg.String()
}

// drawArrow draws a horizontal arrow, and shows the port inside the target program's box.
func drawArrow(svg *strings.Builder, from, to, y int, label string, port int) {
	fmt.Fprintf(svg, `<path d="M%d %dH%d"/>`+"\n", from, y, to)
	if label != "" {
		drawText(svg, "how", "middle", (from+to)/2, y-8, label)
	}
	if port == 0 {
		return
	}
	if from < to {
		drawText(svg, "port", "start", to+8, y+5, fmt.Sprint(port))
	} else {
		drawText(svg, "port", "end", to-8, y+5, fmt.Sprint(port))
	}
}

func drawText(svg *strings.Builder, class, anchor string, x, y int, text string) {
	if class != "" {
		class = ` class="` + class + `"`
	}
	fmt.Fprintf(svg, `<text%s x="%d" y="%d" text-anchor="%s">%s</text>`+"\n", class, x, y, anchor, html.EscapeString(text))
}
